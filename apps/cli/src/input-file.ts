import { createReadStream } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { Failure, usage } from './failure.js';
import type { Shell } from './shell.js';

/** As `readInputFile`, in any supported encoding. @throws Failure, InputError */
export async function readInputText(shell: Shell, file: string, maxBytes: number): Promise<string> {
  const { decodeText } = await import('@drvs/input/files');
  return decodeText(await readInputFile(shell, file, maxBytes));
}

/** A file that the user names; `-` is standard input. @throws Failure */
export async function readInputFile(shell: Shell, file: string, maxBytes: number): Promise<Buffer> {
  if (file === '-') return shell.readStdin(maxBytes);
  const bytes = await buffer(createReadStream(file, { end: maxBytes })).catch((error: Error) => {
    throw usage(`${file} cannot be read: ${error.message}`, 'Check the path and its permissions.');
  });
  if (bytes.length <= maxBytes) return bytes;
  throw new Failure('PayloadTooLarge', `${file} is larger than ${maxBytes / 1024} KiB`, {
    hint: 'Split it, or remove what is not needed.',
  });
}
