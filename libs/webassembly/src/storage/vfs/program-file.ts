import { createHash } from 'node:crypto';
import { DrvsError, msg } from '@drvs/contracts';
import type { Endpoint } from '@drvs/drvmm-core';
import { EACCES, EBADCALL, EISDIR, ELOOP, ENOENT, OK } from '../../abi/statuses.js';
import { FILE_REGULAR, RIGHT } from '../../abi/vfs-calls.js';
import { EXECUTE, mayAccess } from './access.js';
import { damagedFile } from './damage.js';
import { AWAITS_NAMES, type Inode } from './inode.js';
import { FOLLOW } from './path.js';
import { nameOf, placeOf, scriptLine } from './script.js';
import { AWAITS_PROC, type VfsState } from './state.js';

/** A program larger than this is refused: it would not fit a frame once instrumented. */
export const MAX_PROGRAM_BYTES = 32 * 1024 * 1024;
/** Any of the execute bits. */
const EXECUTABLE = 0o111;
/** A script may be the interpreter of another, so often. */
export const MAX_SCRIPT_DEPTH = 4;

/** A file as a program. Its hash is kept with it until its content changes, so that starting it again reads nothing. */
export interface ProgramFile {
  /** SHA-256, hex. */
  readonly hash: string;
  /** @throws DrvsError StateConflict when the content is no longer that of the hash. */
  read(): Uint8Array;
  /** Of a script: its interpreter's arguments, to which the script's own are added from argv[1] on. Else empty. */
  readonly interpreted: readonly string[];
}

/** With what arguments the program is to run that somebody has started with `args`. */
export const argumentsFor = ({ interpreted }: ProgramFile, args: readonly string[]): readonly string[] =>
  interpreted.length === 0 ? args : [...interpreted, ...args.slice(1)];

/** @throws DrvsError PayloadTooLarge; StorageDamaged when the host cannot read it. */
export function programIn(vfs: VfsState, inode: Inode, path: string): ProgramFile {
  if (inode.size > MAX_PROGRAM_BYTES) {
    throw new DrvsError(
      'PayloadTooLarge',
      msg`${path} has ${inode.size} bytes; the limit for a program is ${MAX_PROGRAM_BYTES}`,
    );
  }
  const readAll = () => {
    const bytes = new Uint8Array(inode.size);
    if (vfs.storeOf(inode).read(inode.content, 0, bytes) === OK) return bytes;
    throw damagedFile(path, 'read');
  };
  // `read` cannot wait for other nodes.
  const fetched = vfs.store.isRemote(inode.content, 0, inode.size) ? readAll() : null;
  inode.programHash ??= createHash('sha256')
    .update(fetched ?? readAll())
    .digest('hex');
  const hash = inode.programHash;
  return {
    hash,
    interpreted: [],
    read() {
      if (inode.programHash === hash) return fetched ?? readAll();
      throw new DrvsError('StateConflict', msg`${path} was changed while it was being started`, {
        hint: 'Start it again.',
      });
    },
  };
}

/** The program that a process wants to run: found by its rights, and executable. @returns it, or a negative status */
export function programFor(
  vfs: VfsState,
  endpoint: Endpoint,
  directory: number,
  path: Uint8Array,
  depth = 0,
): ProgramFile | number {
  const process = vfs.processes.get(endpoint);
  if (process === undefined) return EBADCALL;
  const status = vfs.find(process, directory, RIGHT.PATH_OPEN, path, FOLLOW);
  if (status === AWAITS_NAMES || status === AWAITS_PROC) return EACCES;
  if (status !== OK) return status;
  // Programs are files of the DRVM's own disk.
  if (vfs.foundVirtual) return EACCES;
  const { inode } = vfs.lookup;
  if (!inode) return ENOENT;
  if (inode.entries) return EISDIR;
  if (inode.kind !== FILE_REGULAR || (inode.mode & EXECUTABLE) === 0) return EACCES;
  if (!mayAccess(inode, process.credentials, EXECUTE)) return EACCES;
  const name = Buffer.from(path).toString();
  const line = scriptLine(vfs, inode);
  if (line === null) return programIn(vfs, inode, name);
  if (depth === MAX_SCRIPT_DEPTH) return ELOOP;
  const place = placeOf(process, line[0]);
  if (place === null) return ENOENT;
  const interpreter = programFor(vfs, endpoint, place.fd, Buffer.from(place.rest), depth + 1);
  return typeof interpreter === 'number'
    ? interpreter
    : scriptOf(interpreter, line, nameOf(process, directory, name));
}

/** The interpreter, as the program that a script is. */
export function scriptOf(interpreter: ProgramFile, line: readonly string[], name: string): ProgramFile {
  const own = [...line, name];
  const { interpreted } = interpreter;
  return { ...interpreter, interpreted: interpreted.length === 0 ? own : [...interpreted, ...own.slice(1)] };
}
