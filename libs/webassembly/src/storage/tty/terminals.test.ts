import { EIO, ENOTTY, ENXIO, type Endpoint, EPERM } from '@drvs/drvmm-core';
import { SIGCONT, SIGHUP, SIGINT, SIGTTIN, SIGWINCH } from '@drvs/dvos/processes';
import { beforeEach, describe, expect, it } from '@jest/globals';
import { OK } from '../../abi/statuses.js';
import { ICANON, packTermios, sane, unpackTermios } from '../../abi/termios.js';
import {
  FD,
  IOCTL_COLUMNS,
  IOCTL_REQUEST,
  IOCTL_VALUE,
  LOOKUP,
  OPEN_FLAGS,
  POLL_HUNG_UP,
  POLL_NOTHING_YET,
  POLL_READ,
  POLL_READY,
  RIGHTS,
  RIGHTS_DEVICE,
  SELECT_WAITS,
  TTY_GET_ATTRIBUTES,
  TTY_GET_GROUP,
  TTY_GET_SIZE,
  TTY_IS,
  TTY_SET_ATTRIBUTES,
  TTY_SET_GROUP,
  TTY_SET_SIZE,
  VFS_IOCTL,
  VFS_OPEN,
  VFS_SELECT,
} from '../../abi/vfs-calls.js';
import { FIRST_TERMINAL_LINE } from '../vfs/terminal-files.js';
import { VfsHarness } from '../vfs/testing/vfs-harness.js';
import type { Terminal } from './terminal.js';
import { Terminals, TerminalsSnapshot } from './terminals.js';

/** A shell (pid 10) with a job of its own group (pid 11), and one who is elsewhere. */
const SHELL = 100 as Endpoint;
const JOB = 101 as Endpoint;
const STRANGER = 102 as Endpoint;
const MEMBERS: Record<number, { pgid: number; sid: number }> = {
  [SHELL]: { pgid: 10, sid: 10 },
  [JOB]: { pgid: 11, sid: 10 },
  [STRANGER]: { pgid: 12, sid: 12 },
};

let signals: [group: number, signal: number][];
let terminals: Terminals;
let terminal: Terminal;
let system: VfsHarness;

function join(): void {
  terminals.join({
    membershipOf: (endpoint) => MEMBERS[endpoint] ?? null,
    hasGroup: (pgid, sid) => Object.values(MEMBERS).some((each) => each.pgid === pgid && each.sid === sid),
    signalGroup: (pgid, signal) => void signals.push([pgid, signal]),
  });
  terminals.onReady = (each) => system.vfs.control.ready(each);
  terminals.onChanged = ({ number, id }, isOpen) =>
    system.vfs.control.showTerminal(number, isOpen ? id : null);
}

const attach = (endpoint: Endpoint, ttyId: number): void =>
  system.vfs.control.attach(endpoint, {
    stdinPath: null,
    directories: [{ path: '/dev', as: '/dev' }],
    ttyId,
  });

beforeEach(() => {
  signals = [];
  terminals = new Terminals();
  system = new VfsHarness({ write: (_minor, bytes) => bytes.length, at: (id) => terminals.byId(id) });
  join();
  terminal = terminals.open('sh', 1);
  terminal.take(10);
  for (const endpoint of [SHELL, JOB]) attach(endpoint, FIRST_TERMINAL_LINE + terminal.id);
  attach(STRANGER, 12);
});

const type = (text: string): number => terminals.input(terminal, Buffer.from(text));
const seen = (from = 0): string => terminal.screen.read(from, 100_000).bytes.toString();
const ioctl = (from: Endpoint, request: number, value = 0, columns = 0, data?: Uint8Array) =>
  system.ask(
    from,
    VFS_IOCTL,
    { [FD]: 0, [IOCTL_REQUEST]: request, [IOCTL_VALUE]: value, [IOCTL_COLUMNS]: columns },
    data,
  )!;
const open = (from: Endpoint, name: string): number =>
  system.ask(from, VFS_OPEN, { [FD]: 3, [LOOKUP]: 1, [OPEN_FLAGS]: 0, [RIGHTS]: RIGHTS_DEVICE }, name)!.type;

describe('a terminal', () => {
  it('wakes a select, without keeping from followers the call that is being served then', () => {
    let spared = 0;
    system.port.isOwn = () => void spared++;
    const asked = new Uint8Array(Int32Array.of(0, POLL_READ).buffer);
    expect(system.ask(SHELL, VFS_SELECT, { [SELECT_WAITS]: 1 }, asked)).toBeUndefined();
    type('ls\r');
    expect(system.replies.get(SHELL)?.data.readInt32LE(4)).toBe(POLL_READY);
    expect(spared).toBe(1);
  });

  it('gives a line to who waits for it, and shows what programs write', () => {
    expect(system.read(SHELL, 0)).toBeUndefined();
    expect(system.poll(JOB, 0, POLL_READ)).toBe(POLL_NOTHING_YET);
    type('ls\r');
    expect(system.replies.get(SHELL)).toMatchObject({ text: 'ls\n' });
    system.write(SHELL, 1, 'a file\n');
    expect(seen()).toBe('ls\r\na file\r\n');
  });

  it('is /dev/tty to its processes, and /dev/tty1 to all; a log is no terminal', () => {
    for (const [who, name] of [
      [SHELL, 'tty'],
      [STRANGER, 'tty1'],
    ] as const) {
      system.write(who, open(who, name), name);
    }
    expect(seen()).toBe('ttytty1');
    expect([ioctl(SHELL, TTY_IS).type, ioctl(STRANGER, TTY_IS).type]).toEqual([1, ENOTTY]);
  });

  it('lets one group read at a time, and stops the others until it is their turn', () => {
    expect(system.read(JOB, 0)).toBeUndefined();
    expect(signals).toEqual([[11, SIGTTIN]]);
    type('for the shell\r');
    expect(system.replies.get(JOB)).toBeUndefined();
    expect(ioctl(SHELL, TTY_SET_GROUP, 12).type).toBe(EPERM);
    expect([ioctl(SHELL, TTY_SET_GROUP, 11).type, ioctl(SHELL, TTY_GET_GROUP).type]).toEqual([OK, 11]);
    expect(system.replies.get(JOB)).toMatchObject({ text: 'for the shell\n' });
    signals = [];
    type('\x03');
    expect(signals).toEqual([[11, SIGINT]]);
  });

  it('makes writers wait between ^S and ^Q', () => {
    type('\x13');
    expect(system.write(JOB, 1, 'held')).toBeUndefined();
    type('\x11');
    expect(system.replies.get(JOB)).toMatchObject({ type: 4 });
    expect(seen()).toBe('held');
  });

  it('has a size, and signals the foreground when that changes', () => {
    const { message } = ioctl(SHELL, TTY_GET_SIZE);
    expect([message.words[IOCTL_VALUE], message.words[IOCTL_COLUMNS]]).toEqual([24, 80]);
    terminals.resize(terminal, 50, 132);
    ioctl(SHELL, TTY_SET_SIZE, 50, 132);
    expect(signals).toEqual([[10, SIGWINCH]]);
    expect(() => terminals.resize(terminal, 0, 80)).toThrow('0 rows');
  });

  it('keeps the settings that it is given', () => {
    const settings = unpackTermios(ioctl(SHELL, TTY_GET_ATTRIBUTES).data)!;
    expect(settings).toEqual(sane());
    const raw = packTermios({ ...settings, lflag: settings.lflag & ~ICANON });
    expect(system.read(SHELL, 0)).toBeUndefined();
    type('x');
    ioctl(JOB, TTY_SET_ATTRIBUTES, 0, 0, raw);
    expect(system.replies.get(SHELL)).toMatchObject({ text: 'x' });
  });

  it('hangs up: who reads it has the end, who writes an error, and its number can be another’s', () => {
    expect(system.read(SHELL, 0)).toBeUndefined();
    terminals.close(terminal);
    expect(system.replies.get(SHELL)).toMatchObject({ type: 0 });
    expect(signals).toEqual([
      [10, SIGHUP],
      [10, SIGCONT],
    ]);
    const next = terminals.open('another', 1);
    expect(next.number).toBe(terminal.number);
    expect(system.write(JOB, 1, 'x')).toMatchObject({ type: EIO });
    expect(next.screen.end).toBe(0);
    expect(system.poll(JOB, 0, POLL_READ)).toBe(POLL_HUNG_UP);
    expect(open(STRANGER, 'tty1')).toBeGreaterThan(3);
    terminals.close(next);
    expect([ENXIO, -2]).toContain(open(STRANGER, 'tty1'));
  });

  it('goes with the home of the DRVM', () => {
    type('half a li');
    system.write(SHELL, 1, '!');
    const packed = TerminalsSnapshot.parse(JSON.parse(JSON.stringify(terminals.pack())));
    terminals = new Terminals();
    join();
    terminals.restore(packed);
    terminal = terminals.all()[0];
    type('ne\r');
    expect(system.poll(SHELL, 0, POLL_READ)).toBe(POLL_READY);
    expect(system.read(SHELL, 0)).toMatchObject({ text: 'half a line\n' });
    expect(seen()).toBe('half a li!ne\r\n');
  });
});

describe('what a terminal has shown', () => {
  const write = (text: string) => system.write(SHELL, 1, text);

  it('is repeated from where the present screen begins', () => {
    for (let line = 1; line <= 100; line++) write(`line ${line}\n`);
    write('$ ');
    expect(seen(terminal.screen.lastScreen(3))).toBe('line 99\r\nline 100\r\n$ ');
    write('\x1b[2Jnew');
    expect(seen(terminal.screen.lastScreen(24))).toBe('\x1b[2Jnew');
  });

  it('is kept as far as there is room, by offsets that never change', () => {
    for (let i = 0; i < 30; i++) write(`${i}`.padStart(10_000, '.'));
    const { offset, bytes } = terminal.screen.read(0, 300_000);
    expect(offset + bytes.length).toBe(300_000);
    expect(terminal.screen.read(299_990, 100).bytes.toString()).toBe('........29');
    expect(terminal.screen.read(289_999, 2).bytes.toString()).toBe('8.');
  });
});
