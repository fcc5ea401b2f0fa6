import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { extname } from 'node:path';
import { EXECUTABLE_UPLOAD_MODE } from '@drvs/contracts';
import { assertFormat, isLocalFile, type Uploads } from './upload.js';

/** These belong to the DRVM's image, although this machine has them too. */
const IMAGE_PATH = /^\/(usr|s?bin|lib[^/]*|opt|\.drvs)\//;

/**
 * Uploads a local script or executable. Anything else is left for the DRVM to find, in its PATH or its files.
 * @returns the program as the DRVM knows it
 */
export async function resolveNativeProgram(uploads: Uploads, file: string): Promise<string> {
  const local = IMAGE_PATH.test(file) ? null : await stat(file).catch(() => null);
  if (!local?.isFile() || (await uploads.isInside(file))) return file;
  try {
    await isLocalFile(file);
    await assertFormat(file, await uploads.capabilities());
  } catch (error) {
    // A data file that happens to be named like a command does not hide the command.
    if (!file.includes('/') && extname(file) === '') return file;
    throw error;
  }
  return uploads.add(() => createReadStream(file), '', EXECUTABLE_UPLOAD_MODE);
}
