/** Files of this machine, put where a program inside the DRVM can open them. */

import { randomBytes } from 'node:crypto';
import { access, constants, open, stat } from 'node:fs/promises';
import { posix } from 'node:path';
import type { Readable } from 'node:stream';
import {
  capabilitiesOf,
  DrvsError,
  type DvosCapabilities,
  type FileStat,
  UPLOAD_MODE,
} from '@drvs/contracts';
import { Failure } from '../failure.js';
import type { ApiClient } from './client.js';

/** Linux reads this much of a script's first line. */
const HEAD_BYTES = 256;
/** The carriage return becomes part of the interpreter's name. After an option it may do no harm, as in `perl -w`. */
const DOS_SHEBANG = /^#! *(\S*\/env +)?\S+\r\n/;

export async function statInside(api: ApiClient, drvm: string, path: string): Promise<FileStat | null> {
  try {
    return (await api.get('/drvms/{drvm}/files', { drvm, query: { path, stat: true } })) as FileStat;
  } catch (error) {
    if (!(error instanceof DrvsError && error.code === 'NotFound')) throw error;
    // "No such file" and "no such DRVM" have the same code. This throws when there is no such DRVM.
    await api.get('/drvms/{drvm}', { drvm });
    return null;
  }
}

/** @throws Failure when something is there that cannot be uploaded */
export async function isLocalFile(path: string): Promise<boolean> {
  const info = await access(path, constants.R_OK)
    .then(() => stat(path))
    .catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT' || error.code === 'ENOTDIR') return null;
      throw new Failure('FileUnreadable', `${path} cannot be read (${error.code})`);
    });
  if (info === null) return false;
  if (!info.isFile()) throw new Failure('NotAFile', `${path} is not a file`);
  return true;
}

/**
 * Keeps a text or a picture from travelling to the DRVM only to be refused there.
 * @throws DrvsError with the format's code, and what the file looks like instead
 */
export async function assertFormat(
  path: string,
  { programFormat: format, nativePrograms }: DvosCapabilities,
): Promise<void> {
  await using file = await open(path);
  const { buffer, bytesRead } = await file.read(Buffer.alloc(HEAD_BYTES), 0, HEAD_BYTES, 0);
  const head = buffer.toString('latin1', 0, bytesRead);
  if (nativePrograms && DOS_SHEBANG.test(head)) {
    throw new DrvsError(
      format.errorCode,
      `${path} has Windows line ends (CRLF), so Linux cannot find its interpreter`,
      {
        hint: 'Save it with LF line ends, or convert it with dos2unix.',
      },
    );
  }
  if (head.startsWith(format.magic) || (nativePrograms && head.startsWith('#!'))) return;
  const looksLike = head.startsWith('\x7fELF')
    ? 'it is a Linux executable (ELF)'
    : head.startsWith('#!')
      ? 'it is a script'
      : bytesRead === 0
        ? 'it is empty'
        : `it does not begin with ${nativePrograms ? '#!' : format.magic.replaceAll('\0', '\\0')}`;
  throw new DrvsError(format.errorCode, `${path} is not ${format.name}: ${looksLike}`, {
    hint: format.hint,
  });
}

/** The files uploaded for one command. They are removed on disposal, unless a process has taken them over. */
export class Uploads implements AsyncDisposable {
  paths: string[] = [];
  #capabilities: DvosCapabilities | undefined;

  constructor(
    readonly api: ApiClient,
    readonly drvm: string,
    private readonly signal?: AbortSignal,
  ) {}

  /** Of the DRVM's kind. */
  async capabilities(): Promise<DvosCapabilities> {
    this.#capabilities ??= capabilitiesOf((await this.api.get('/drvms/{drvm}', { drvm: this.drvm })).dvos);
    return this.#capabilities;
  }

  /** Whether the DRVM has a file at this absolute path. */
  async isInside(path: string): Promise<boolean> {
    if (!path.startsWith('/') || !path.startsWith(posix.join((await this.capabilities()).filesRoot, '/')))
      return false;
    return (await statInside(this.api, this.drvm, path))?.kind === 'file';
  }

  /** @returns its path in the DRVM, which no other command shares */
  async add(bytes: () => Readable | Buffer, extension: string, mode = UPLOAD_MODE): Promise<string> {
    const { uploadFolder } = await this.capabilities();
    const path = `${uploadFolder}/${randomBytes(32).toString('hex')}${extension}`;
    this.paths.push(path);
    const query = { path, parents: true, mode: mode.toString(8) };
    await this.api.put('/drvms/{drvm}/files/content', { drvm: this.drvm, query, bytes, signal: this.signal });
    return path;
  }

  /** From now on the DRVM removes them. */
  handOver(): void {
    this.paths = [];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // What cannot be removed now, the DRVM removes later.
    await Promise.allSettled(
      this.paths.map((path) =>
        this.api.delete('/drvms/{drvm}/files', { drvm: this.drvm, query: { path }, retryMs: 0 }),
      ),
    );
  }
}
