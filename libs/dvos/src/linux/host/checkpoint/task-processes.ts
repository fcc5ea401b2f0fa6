/** A task's processes, and how far the identity library reaches into each. */
import { constants } from 'node:fs';
import { open, readdir, readFile, readlink } from 'node:fs/promises';
import { type Localizable, msg } from '@drvs/contracts';
import { IDENTITY_FOLDER, IDENTITY_LIBRARY } from '../identity-library.js';
import { fieldOf, kibibytes } from './proc-fields.js';

/** DRVS's own commands, which run from an unnamed copy (native/main.c). They depend on nothing that a restore changes. */
const OWN_PROGRAM = /^\/\.drvs\/bin\/drvs-init$|^\/dev\/shm\/(#\d+|\.drvs-).* \(deleted\)$/;
/**
 * Go calls the kernel directly, even in a dynamic program. Its runtime catches SIGURG, SIGPROF and the signals from 35 on, which
 * shows without reading the program from a pool that may hang.
 */
const GO_SIGNALS = 0xffff_fffc_0440_0000n;
/** Only the loader maps the library's data. A static program gets its code alone, at a move (native/host/injection.c). */
const LOADED_LIBRARY = new RegExp(` rw-p .* ${IDENTITY_FOLDER}/identity(-\\w+)?\\.so$`, 'm');
/** Of native/identity/entries.h. It lies in the library's code, which precedes its table. */
const ENTRIES_MAGIC = 'DRVS entries 1';
const MAX_CODE_BYTES = 65_536;
/** The library's first segment, with its table, and some pages of stubs. */
const INJECTED_BYTES = 6 * 1_048_576;

export interface TaskProcess {
  /** On the host. */
  readonly pid: number;
  readonly name: string;
  readonly parent: number;
  readonly maps: string;
  /** Whether its calls go through the library's wrappers. */
  readonly usesLibrary: boolean;
}

/** Empty for a process that has ended. */
export const readProc = (pid: number, file: string): Promise<string> =>
  readFile(`/proc/${pid}/${file}`, 'utf8').catch(() => '');

/** @returns nothing for a process that has ended, or that is DRVS's own */
export async function describeProcess(pid: number): Promise<TaskProcess | undefined> {
  const [status, maps, program] = await Promise.all([
    readProc(pid, 'status'),
    readProc(pid, 'maps'),
    readlink(`/proc/${pid}/exe`).catch(() => ''),
  ]);
  if (status === '' || maps === '' || OWN_PROGRAM.test(program)) return undefined;
  const isGo = (BigInt(`0x${fieldOf(status, 'SigCgt')}`) & GO_SIGNALS) === GO_SIGNALS;
  const usesLibrary = LOADED_LIBRARY.test(maps) && !isGo;
  return { pid, name: fieldOf(status, 'Name'), parent: Number(fieldOf(status, 'PPid')), maps, usesLibrary };
}

export async function describeProcesses(pids: readonly number[]): Promise<TaskProcess[]> {
  const processes: (TaskProcess | undefined)[] = [];
  for (const pid of pids) processes.push(await describeProcess(pid));
  return processes.filter((each) => each !== undefined);
}

/** Why native/host/injection.c could not lead the process into a library with entries. */
export async function injectionObstacle({ pid, usesLibrary }: TaskProcess): Promise<Localizable | undefined> {
  if (process.arch !== 'x64') return msg`the node is not x86-64`;
  if (usesLibrary) return undefined;
  const limits = await readProc(pid, 'limits');
  const limitOf = (name: string): number =>
    Number(new RegExp(`^Max ${name} +(\\d+)`, 'm').exec(limits)?.[1] ?? Number.POSITIVE_INFINITY);
  const [descriptors, maxDescriptors] = [
    await readdir(`/proc/${pid}/fd`).catch(() => []),
    limitOf('open files'),
  ];
  if (descriptors.filter((fd) => Number(fd) < maxDescriptors).length >= maxDescriptors)
    return msg`it has no free file descriptor`;
  if (kibibytes(await readProc(pid, 'status'), 'VmSize') + INJECTED_BYTES > limitOf('address space'))
    return msg`it is at its limit of address space`;
  return undefined;
}

/** Whether the task's own library has them. */
export async function hasEntries(pid: number): Promise<boolean> {
  const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = constants;
  const path = `/proc/${pid}/root${IDENTITY_LIBRARY}`;
  await using library = await open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK).catch(() => undefined);
  if (library === undefined) return false;
  const { buffer } = await library.read(Buffer.alloc(MAX_CODE_BYTES));
  return buffer.includes(ENTRIES_MAGIC);
}
