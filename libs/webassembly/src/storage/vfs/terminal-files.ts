/** Terminals as files: read, write, select, and what termios(4) asks of them. */
import { EAGAIN, ENOTTY, ENXIO, type Endpoint, type Message, SUSPENDED } from '@drvs/drvmm-core';
import { EINVAL, EIO, OK } from '../../abi/statuses.js';
import {
  FD,
  FD_NONBLOCK,
  FILE_PIPE,
  IOCTL_COLUMNS,
  IOCTL_REQUEST,
  IOCTL_VALUE,
  READ_IS_ALL,
  TTY_GET_ATTRIBUTES,
  TTY_GET_GROUP,
  TTY_GET_SIZE,
  TTY_IS,
  TTY_SET_ATTRIBUTES,
  TTY_SET_GROUP,
  TTY_SET_SIZE,
} from '../../abi/vfs-calls.js';
import type { Attachment } from './attachments.js';
import { DEVICE_REDIRECTED, DEVICE_TTY, FIRST_TERMINAL_DEVICE } from './device-numbers.js';
import type { Filp, ProcessFiles } from './filedes.js';
import type { Inode } from './inode.js';
import type { VfsCall, VfsState } from './state.js';

/** TTY lines from this one on are terminals; those below are logs, numbered by the pids of their processes. */
export const FIRST_TERMINAL_LINE = 2 ** 23;

/** What VFS needs of a terminal; it belongs to TTY. */
export interface OpenTerminal {
  read(target: Uint8Array, reader: Endpoint): number;
  write(bytes: Uint8Array, writer: Endpoint): number;
  /** Bytes that a read would give, or SUSPENDED. */
  readable(): number;
  readonly isHungUp: boolean;
  attributes(): Uint8Array;
  /** @returns whether they are attributes. */
  setAttributes(bytes: Uint8Array, flush: boolean): boolean;
  readonly foreground: number;
  /** @returns OK, or EPERM for a group that is not of its session. */
  setForeground(pgid: number): number;
  readonly rows: number;
  readonly columns: number;
  /** @returns OK, or EINVAL */
  setSize(rows: number, columns: number): number;
}

/** Whether a device is the terminal or log of whoever opens it, or a terminal by its number. */
export function isLine(device: number): boolean {
  return device === DEVICE_TTY || device === DEVICE_REDIRECTED || device >= FIRST_TERMINAL_DEVICE;
}

/** The file type that programs see. WASI's `isatty` takes a character device for a terminal. */
export function visibleKind({ kind, device }: Inode): number {
  return device === DEVICE_REDIRECTED ? FILE_PIPE : kind;
}

/** The attachment that a read of this line consumes. Standard input has the odd minor, which /dev/tty never has. */
export function inputOf(vfs: VfsState, { minor }: Filp): Attachment | undefined {
  return minor & 1 ? vfs.attachments.get(minor >>> 1) : undefined;
}

/** Of an open file on such a device: line * 2 + stream. */
export function minorOf({ device }: Inode, { line }: ProcessFiles): number {
  if (device === DEVICE_TTY) return line * 2;
  return device >= FIRST_TERMINAL_DEVICE ? (FIRST_TERMINAL_LINE + device - FIRST_TERMINAL_DEVICE) * 2 : 0;
}

/** Of an open file on a line: null, when that is a log; ENXIO when the terminal is no more. Replicas have no terminals. */
export function terminalOf(vfs: VfsState, { minor }: Filp, isRevived = false): OpenTerminal | null | number {
  const line = minor >>> 1;
  if (line < FIRST_TERMINAL_LINE) return null;
  // What is being served then is another one's call, which replicas must have.
  if (!isRevived) vfs.port.isOwn();
  return vfs.devices.terminal.at(line - FIRST_TERMINAL_LINE) ?? ENXIO;
}

export function readLine(vfs: VfsState, filp: Filp, length: number, request: Message): number {
  const terminal = terminalOf(vfs, filp);
  const source = terminal ?? inputOf(vfs, filp);
  // A log without a client has nothing to be read; of a terminal that is gone, the end has come.
  if (source === undefined || typeof source === 'number') return 0;
  const target = vfs.buffer.subarray(0, length);
  const count =
    'unread' in source ? vfs.attachments.read(source, target) : source.read(target, request.source);
  if (count === SUSPENDED) {
    if (filp.flags & FD_NONBLOCK) return EAGAIN;
    vfs.waiting.add(source, request, NO_BYTES);
    return SUSPENDED;
  }
  vfs.reply.words[READ_IS_ALL] = 1;
  if (count > 0) vfs.ride = target.subarray(0, count);
  return count;
}

export function writeLine(vfs: VfsState, filp: Filp, request: Message, data: Uint8Array): number {
  const terminal = terminalOf(vfs, filp);
  if (terminal === null) return writeLog(vfs, filp, request, data);
  if (typeof terminal === 'number') return EIO;
  const count = terminal.write(data, request.source);
  if (count !== SUSPENDED) return count;
  if (filp.flags & FD_NONBLOCK) return EAGAIN;
  vfs.waiting.add(terminal, request, data);
  return SUSPENDED;
}

/** Blocks even a non-blocking descriptor, as a file does: few programs retry standard output after EAGAIN. */
function writeLog(vfs: VfsState, { minor }: Filp, request: Message, data: Uint8Array): number {
  const attachment = vfs.attachments.get(minor >>> 1);
  if (attachment === undefined) return vfs.devices.terminal.write(minor, data);
  const count = vfs.attachments.write(attachment, minor, data);
  if (count === SUSPENDED) vfs.waiting.add(attachment, request, data);
  return count;
}

export const ioctl: VfsCall = (vfs, process, { words }, data) => {
  const descriptor = process.find(words[FD]!, 0);
  if (typeof descriptor === 'number') return descriptor;
  const { filp } = descriptor;
  const terminal = isLine(filp.inode.device) ? terminalOf(vfs, filp) : null;
  if (terminal === null) return ENOTTY;
  if (typeof terminal === 'number') return EIO;
  const status = control(vfs, terminal, words, data);
  // Other settings, or another group in front: who waited may go on.
  vfs.waiting.changed(terminal);
  return status;
};

function control(vfs: VfsState, terminal: OpenTerminal, words: Int32Array, data: Uint8Array): number {
  const value = words[IOCTL_VALUE]!;
  switch (words[IOCTL_REQUEST]) {
    case TTY_IS:
      return 1;
    case TTY_GET_ATTRIBUTES:
      vfs.ride = terminal.attributes();
      return OK;
    case TTY_SET_ATTRIBUTES:
      return value >= 0 && value <= FLUSH && terminal.setAttributes(data, value === FLUSH) ? OK : EINVAL;
    case TTY_GET_GROUP:
      return terminal.foreground;
    case TTY_SET_GROUP:
      return terminal.setForeground(value);
    case TTY_GET_SIZE:
      vfs.reply.words[IOCTL_VALUE] = terminal.rows;
      vfs.reply.words[IOCTL_COLUMNS] = terminal.columns;
      return OK;
    case TTY_SET_SIZE:
      return terminal.setSize(value, words[IOCTL_COLUMNS]!);
    default:
      return EINVAL;
  }
}

/** tcsetattr's `when`: 0 at once, 1 after the output (there is none that waits), 2 and without what was typed. */
const FLUSH = 2;
const NO_BYTES = new Uint8Array(0);
