/**
 * The plugin takes a task's file locks in CRIU's place, after the restore. CRIU would need the source to have ended first, and it
 * drops a POSIX lock again when it closes the descriptor with which it has mapped the same file. Numbers are from its file-lock.proto.
 */
import { bigIntegerIn, entriesOf, integerIn, tableOfEntries } from './criu-tables.js';

const LOCK = { kind: 1, mode: 2, pid: 3, fd: 4, start: 5, length: 6 };
/** Named as in /proc/locks. Leases stay with CRIU. */
const KINDS: Record<number, string> = { 1: 'POSIX', 2: 'FLOCK', 4: 'OFDLCK' };
const F_WRLCK = 1;

/** `PID FD KIND MODE START LENGTH`, where a length of 0 reaches to the end of the file. */
export type FileLock = string;

/** @param table filelocks.img */
export const savedLocks = (table: Buffer): FileLock[] =>
  entriesOf(table).flatMap((lock) => {
    const kind = KINDS[integerIn(lock, LOCK.kind)];
    if (kind === undefined) return [];
    const mode = integerIn(lock, LOCK.mode) === F_WRLCK ? 'WRITE' : 'READ';
    const range = `${bigIntegerIn(lock, LOCK.start)} ${bigIntegerIn(lock, LOCK.length)}`;
    return `${integerIn(lock, LOCK.pid)} ${integerIn(lock, LOCK.fd)} ${kind} ${mode} ${range}`;
  });

export const withoutLocks = (table: Buffer): Buffer =>
  tableOfEntries(
    table,
    entriesOf(table).filter((lock) => !(integerIn(lock, LOCK.kind) in KINDS)),
  );

/** @param info the contents of /proc/PID/fdinfo/FD */
export const heldLocks = (pid: number, fd: string, info: string): FileLock[] =>
  [...info.matchAll(/^lock:\t\d+: (POSIX|FLOCK|OFDLCK) +\S+ +(\S+) .* (\d+) (\d+|EOF)$/gm)].map(
    ([, kind, mode, start, end]) =>
      `${pid} ${fd} ${kind} ${mode} ${start} ${end === 'EOF' ? 0 : BigInt(end!) - BigInt(start!) + 1n}`,
  );
