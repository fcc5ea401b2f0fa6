/**
 * The functions a guest program may import: WASI preview 1 and the `dvos` module, with their signatures.
 *
 * One table for the loader (which refuses unknown names and tells Asyncify which calls may unwind) and for the
 * kernel (which must bind every one of them), so that the two cannot disagree.
 *
 * Sources: WASI `wasi_snapshot_preview1.witx`; the `dvos` calls follow MINIX 3 (`getpid`, `sendrec`, `notify`,
 * grants, `safecopyfrom`) and the DVK's migration call.
 */

/** `i` is an i32 (also pointers and sizes), `I` an i64 (a bigint at the JavaScript boundary). */
type Letters = string;

export type ValueType = 'i32' | 'i64' | 'f32' | 'f64';

/**
 * `blocking`: the call may suspend the process, so the code that calls it can be unwound there.
 * `immediate`: the kernel always returns at once; a process is never unwound inside it.
 */
export type ImportKind = 'blocking' | 'immediate';

export interface KnownImport {
  readonly module: ImportModule;
  readonly name: string;
  readonly parameters: readonly ValueType[];
  readonly results: readonly ValueType[];
  readonly kind: ImportKind;
}

/** Modules under which known imports may be asked for. `wasi_unstable` is preview 0: the names of preview 1. */
export type ImportModule = 'wasi_snapshot_preview1' | 'wasi_unstable' | 'dvos';

const LETTERS: Readonly<Record<string, ValueType>> = { i: 'i32', I: 'i64', f: 'f32', F: 'f64' };

/** name: [parameters, results, kind] */
const WASI: Readonly<Record<string, readonly [Letters, Letters, ImportKind]>> = {
  args_get: ['ii', 'i', 'immediate'],
  args_sizes_get: ['ii', 'i', 'immediate'],
  environ_get: ['ii', 'i', 'immediate'],
  environ_sizes_get: ['ii', 'i', 'immediate'],
  clock_res_get: ['ii', 'i', 'immediate'],
  clock_time_get: ['iIi', 'i', 'immediate'],
  random_get: ['ii', 'i', 'immediate'],
  fd_advise: ['iIIi', 'i', 'blocking'],
  fd_allocate: ['iII', 'i', 'blocking'],
  fd_close: ['i', 'i', 'blocking'],
  fd_datasync: ['i', 'i', 'blocking'],
  fd_fdstat_get: ['ii', 'i', 'blocking'],
  fd_fdstat_set_flags: ['ii', 'i', 'blocking'],
  fd_fdstat_set_rights: ['iII', 'i', 'blocking'],
  fd_filestat_get: ['ii', 'i', 'blocking'],
  fd_filestat_set_size: ['iI', 'i', 'blocking'],
  fd_filestat_set_times: ['iIIi', 'i', 'blocking'],
  fd_pread: ['iiiIi', 'i', 'blocking'],
  fd_prestat_get: ['ii', 'i', 'blocking'],
  fd_prestat_dir_name: ['iii', 'i', 'blocking'],
  fd_pwrite: ['iiiIi', 'i', 'blocking'],
  fd_read: ['iiii', 'i', 'blocking'],
  fd_readdir: ['iiiIi', 'i', 'blocking'],
  fd_renumber: ['ii', 'i', 'blocking'],
  fd_seek: ['iIii', 'i', 'blocking'],
  fd_sync: ['i', 'i', 'blocking'],
  fd_tell: ['ii', 'i', 'blocking'],
  fd_write: ['iiii', 'i', 'blocking'],
  path_create_directory: ['iii', 'i', 'blocking'],
  path_filestat_get: ['iiiii', 'i', 'blocking'],
  path_filestat_set_times: ['iiiiIIi', 'i', 'blocking'],
  path_link: ['iiiiiii', 'i', 'blocking'],
  path_open: ['iiiiiIIii', 'i', 'blocking'],
  path_readlink: ['iiiiii', 'i', 'blocking'],
  path_remove_directory: ['iii', 'i', 'blocking'],
  path_rename: ['iiiiii', 'i', 'blocking'],
  path_symlink: ['iiiii', 'i', 'blocking'],
  path_unlink_file: ['iii', 'i', 'blocking'],
  poll_oneoff: ['iiii', 'i', 'blocking'],
  proc_exit: ['i', '', 'blocking'],
  proc_raise: ['i', 'i', 'blocking'],
  sched_yield: ['', 'i', 'blocking'],
  sock_accept: ['iii', 'i', 'blocking'],
  sock_recv: ['iiiiii', 'i', 'blocking'],
  sock_send: ['iiiii', 'i', 'blocking'],
  sock_shutdown: ['ii', 'i', 'blocking'],
};

/**
 * What WASI lacks. Results are MINIX statuses: 0 or a positive value, or a negative error.
 * A message is 64 bytes: i32 source, i32 type, 56 bytes of payload.
 */
const DVOS: Readonly<Record<string, readonly [Letters, Letters, ImportKind]>> = {
  getpid: ['', 'i', 'immediate'],
  getppid: ['', 'i', 'blocking'],
  node_index: ['', 'i', 'immediate'],
  node_count: ['', 'i', 'immediate'],
  /** (pointer, length) -> the name's length in bytes; at most `length` bytes of it are written, without a NUL. */
  node_name: ['ii', 'i', 'immediate'],
  /**
   * (directory, path, length, arguments, length, environment, length or -1: the caller's own, pairs of descriptors (child's,
   * caller's), their count or -1: all, SPAWN_* flags) -> the child's pid. Lists of strings are NUL-ended strings.
   */
  spawn: ['iiiiiiiiii', 'i', 'blocking'],
  /** The first seven of `spawn`: the caller goes on as that program. Returns only when it cannot. */
  exec: ['iiiiiii', 'i', 'blocking'],
  /** -> the child's pid; in the child, which is what the caller is, 0 */
  fork: ['', 'i', 'blocking'],
  /** (index of a node): as `fork`, and the child begins there */
  fork_on: ['i', 'i', 'blocking'],
  /** (pointer to two u64): nanoseconds of CPU of the caller, and of the children that it has waited for */
  times: ['i', 'i', 'blocking'],
  /** (pid as in waitpid, WAIT_* options, pointer to an i32 status or 0) -> the child's pid */
  wait: ['iii', 'i', 'blocking'],
  /** (pid, signal): 0 is the own group, -1 all others, below that a group */
  kill: ['ii', 'i', 'blocking'],
  /** (signal, 0: default, 1: ignore, else the index in the program's table of an (i32) -> ()) -> the former one */
  sigaction: ['ii', 'i', 'blocking'],
  /** (0 block, 1 unblock, 2 set, -1 ask; set with bit n - 1 for signal n) -> the former set */
  sigprocmask: ['ii', 'i', 'blocking'],
  /** Waits for a signal that is caught. */
  pause: ['', 'i', 'blocking'],
  /** (ms, 0: none) -> what was left of the former time */
  alarm: ['i', 'i', 'blocking'],
  /** (buffer, its length) -> 0, and once more for each `longjmp` */
  setjmp: ['ii', 'i', 'blocking'],
  /** (buffer, what its `setjmp` is to return) */
  longjmp: ['ii', 'i', 'blocking'],
  /** (pid or 0, group or 0) */
  setpgid: ['ii', 'i', 'blocking'],
  getpgid: ['i', 'i', 'blocking'],
  setsid: ['', 'i', 'blocking'],
  getsid: ['i', 'i', 'blocking'],
  getuid: ['', 'i', 'blocking'],
  geteuid: ['', 'i', 'blocking'],
  getgid: ['', 'i', 'blocking'],
  getegid: ['', 'i', 'blocking'],
  setuid: ['i', 'i', 'blocking'],
  seteuid: ['i', 'i', 'blocking'],
  setgid: ['i', 'i', 'blocking'],
  setegid: ['i', 'i', 'blocking'],
  /** (how many there is room for, 0: only asks, pointer to i32 each) -> how many there are */
  getgroups: ['ii', 'i', 'blocking'],
  /** (how many, pointer to i32 each) */
  setgroups: ['ii', 'i', 'blocking'],
  /** (a user's name, length, password, length): the caller is that user's from now on. Root needs no password. */
  login: ['iiii', 'i', 'blocking'],
  /** (a user's name, length, former password, length, new password, length) */
  passwd: ['iiiiii', 'i', 'blocking'],
  /** (pid or 0) -> 20 less its nice value */
  getpriority: ['i', 'i', 'blocking'],
  /** (pid or 0, nice value) */
  setpriority: ['ii', 'i', 'blocking'],
  /** (RLIMIT_*, pointer to two u64: soft and hard; all bits set: none) */
  getrlimit: ['ii', 'i', 'blocking'],
  setrlimit: ['ii', 'i', 'blocking'],
  /** (pid or 0, pointer, length): a bit for the index of each node where the process may be -> bytes written */
  getaffinity: ['iii', 'i', 'blocking'],
  setaffinity: ['iii', 'i', 'blocking'],
  /** (node index): the caller itself moves there. */
  migrate: ['i', 'i', 'blocking'],
  /** (pid or 0, node index) */
  migrate_process: ['ii', 'i', 'blocking'],
  yield: ['', 'i', 'blocking'],
  endpoint: ['', 'i', 'immediate'],
  /** (destination endpoint, message pointer) */
  send: ['ii', 'i', 'blocking'],
  /** (source endpoint or ANY, message pointer) */
  receive: ['ii', 'i', 'blocking'],
  sendrec: ['ii', 'i', 'blocking'],
  notify: ['i', 'i', 'blocking'],
  /** (to endpoint, pointer, length, access: 1 read, 2 write) -> grant id */
  grant: ['iiii', 'i', 'immediate'],
  /** (grant id) */
  revoke: ['i', 'i', 'immediate'],
  /** (granter endpoint, grant id, offset in the grant, pointer, length) */
  safecopyfrom: ['iiiii', 'i', 'blocking'],
  safecopyto: ['iiiii', 'i', 'blocking'],
  /** (name, length, value, length, DS_* bits) -> the entry's version */
  ds_publish: ['iiiii', 'i', 'blocking'],
  /** (name, length, pointer, room) -> the value's length, of which as much is written as there is room */
  ds_retrieve: ['iiii', 'i', 'blocking'],
  ds_delete: ['ii', 'i', 'blocking'],
  /** (what names begin with, length, DS_* bits) */
  ds_subscribe: ['iii', 'i', 'blocking'],
  /** (pointer, room, DS_* bits) -> the length of a name that has changed */
  ds_check: ['iii', 'i', 'blocking'],
  /** (what names begin with, length, a name, length, pointer, room) -> the length of the names behind that one, NUL-ended */
  ds_list: ['iiiiii', 'i', 'blocking'],
  /** (name, length, flags as in flock, pointer to a u64 fencing token or 0) */
  lock: ['iiii', 'i', 'blocking'],
  /** (name, length, permits, capacity, 4: does not wait, token) */
  sem_acquire: ['iiiiii', 'i', 'blocking'],
  /** (name, length, value, length, 4: does not wait, token) */
  elect: ['iiiiii', 'i', 'blocking'],
  /** (name, length, pointer, room, token) -> the length of the leader's value */
  leader: ['iiiii', 'i', 'blocking'],
  unlock: ['ii', 'i', 'blocking'],
  /** (name, length, parties) -> 1 for the last to arrive */
  barrier: ['iii', 'i', 'blocking'],
  /** (name, length, a lock's name, length, token) */
  cond_wait: ['iiiii', 'i', 'blocking'],
  /** (name, length, 1: all) -> how many were woken */
  cond_signal: ['iii', 'i', 'blocking'],
  /** (name, length, 1: waits for the state) -> the view's number */
  group_join: ['iii', 'i', 'blocking'],
  group_leave: ['ii', 'i', 'blocking'],
  /** (name, length, pointer, length, 4: does not wait) */
  group_send: ['iiiii', 'i', 'blocking'],
  /** (name, length, pointer to i32 kind, member and view, pointer, room, 4: does not wait) -> bytes */
  group_receive: ['iiiiii', 'i', 'blocking'],
  /** (name, length, a view's number, pointer, length) */
  group_state: ['iiiii', 'i', 'blocking'],
  /** (pointer, flags: 1 both close at exec): the reading and the writing descriptor, an i32 each. */
  pipe: ['ii', 'i', 'blocking'],
  /** (fd, least) -> the lowest free descriptor from `least` on, for the same open file */
  dup: ['ii', 'i', 'blocking'],
  /** (fd, to) -> `to` */
  dup2: ['ii', 'i', 'blocking'],
  /** (fd, 1: closes at exec, 0: does not, -1: asks) -> the former one */
  cloexec: ['ii', 'i', 'blocking'],
  /** (directory fd, path, length, mode or -1 to ask) -> the former mode */
  chmod: ['iiii', 'i', 'blocking'],
  /** (directory fd, path, length or 0: the fd's own file, user or -1, group or -1, 1: follows a link) */
  chown: ['iiiiii', 'i', 'blocking'],
  /** (directory fd, path, length, 4 to read, 2 to write, 1 to run) */
  access: ['iiii', 'i', 'blocking'],
  /** (directory fd, path, length or 0: the fd's own file, 1: follows a link, pointer to i32 user and group) -> the mode */
  owner: ['iiiii', 'i', 'blocking'],
  /** (mode) -> the former one */
  umask: ['i', 'i', 'blocking'],
  /** Returns when all that was written is on the disk. */
  sync: ['', 'i', 'blocking'],
  /** (fd, 1: shared, 2: exclusive, 8: none, and 4: does not wait) */
  flock: ['ii', 'i', 'blocking'],
  /** (fd, operation as in flock, offset, length or 0: all that follows) */
  lock_range: ['iiII', 'i', 'blocking'],
  /** (fd, offset, mapping, its twin, length, 1: publishes changes, 2: refreshes) */
  msync: ['iIiiii', 'i', 'blocking'],
  /** (fd) -> 1, or ENOTTY */
  isatty: ['i', 'i', 'blocking'],
  /** (fd, pointer to 36 bytes): u32 iflag, oflag, cflag, lflag, u8 cc[20] */
  tcgetattr: ['ii', 'i', 'blocking'],
  /** (fd, when: 0 now, 1 after the output, 2 and what was typed is thrown away, pointer) */
  tcsetattr: ['iii', 'i', 'blocking'],
  /** (fd) -> the group in the foreground */
  tcgetpgrp: ['i', 'i', 'blocking'],
  tcsetpgrp: ['ii', 'i', 'blocking'],
  /** (fd, pointer to two u16): rows, columns */
  tcgetwinsize: ['ii', 'i', 'blocking'],
  /** (fd, rows, columns) */
  tcsetwinsize: ['iii', 'i', 'blocking'],
  /** (kind: 5 datagrams, 6 stream, flags: 4 does not wait, 65536 closes at exec) -> fd. Addresses: IPv4, the first byte highest. */
  socket: ['ii', 'i', 'blocking'],
  /** (fd, address or 0: any, port or 0: any) */
  bind: ['iii', 'i', 'blocking'],
  /** (fd, connections that may wait) */
  listen: ['ii', 'i', 'blocking'],
  /** (fd, flags as of socket, pointer to i32 address and port of who has connected, or 0) -> fd */
  accept: ['iii', 'i', 'blocking'],
  /** (fd, address, port) */
  connect: ['iii', 'i', 'blocking'],
  /** (fd, pointer to i32 address and port) */
  getsockname: ['ii', 'i', 'blocking'],
  getpeername: ['ii', 'i', 'blocking'],
  /** (fd, pointer, length, address, port or 0: to whom it is connected) -> bytes */
  sendto: ['iiiii', 'i', 'blocking'],
  /** (fd, pointer, length, flags: 1 leaves it there, pointer to i32 address and port, or 0) -> bytes */
  recvfrom: ['iiiii', 'i', 'blocking'],
  /** (fd, SO_* option) -> its value */
  getsockopt: ['ii', 'i', 'blocking'],
  /** (fd, SO_* option, value) */
  setsockopt: ['iii', 'i', 'blocking'],
  /** (name, length) -> 0, (pointer to an i32 address) */
  resolve: ['iii', 'i', 'blocking'],
};

const spell = (letters: Letters): ValueType[] => [...letters].map((letter) => LETTERS[letter]!);

const table = (
  module: ImportModule,
  entries: Readonly<Record<string, readonly [Letters, Letters, ImportKind]>>,
) =>
  Object.entries(entries).map(
    ([name, [parameters, results, kind]]): KnownImport => ({
      module,
      name,
      parameters: spell(parameters),
      results: spell(results),
      kind,
    }),
  );

/** Every import that a guest may use; each WASI call appears under both of its module names. */
export const KNOWN_IMPORTS: readonly KnownImport[] = [
  ...table('wasi_snapshot_preview1', WASI),
  ...table('wasi_unstable', WASI),
  ...table('dvos', DVOS),
];

export const IMPORT_MODULES: readonly ImportModule[] = ['wasi_snapshot_preview1', 'wasi_unstable', 'dvos'];

const byName = new Map(KNOWN_IMPORTS.map((known) => [`${known.module}.${known.name}`, known]));

export const knownImport = (module: string, name: string): KnownImport | undefined =>
  byName.get(`${module}.${name}`);

/** What the loader itself adds: the module name of its imports and the prefix of its exports. */
export const DRVS_MODULE = 'drvs';
/** The memory, one for all processes of a thread, that holds the stacks of unwound processes, one slot each. */
export const STACK_MEMORY = 'stack_memory';
/** `() -> ()`, called when the fuel has fallen below zero: refill it, or unwind the process. Blocking. */
export const SAFEPOINT = 'safepoint';
/** `(i32 pages) -> i32`, takes the place of every `memory.grow`: the old size in pages, or -1. It may unwind, to wait for memory. */
export const MEMORY_GROW = 'memory_grow';
/** The exported mutable i32 global that counts down as the guest runs. */
export const FUEL = 'drvs.fuel';
/** The first table of a program that handles signals. */
export const TABLE = 'drvs.table';
