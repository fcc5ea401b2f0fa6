import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ContainerEvent, ContainerMethod } from '@drvs/contracts';
import {
  DS,
  type Endpoint,
  FIRST_USER_SLOT,
  formatEndpoint,
  type Message,
  PM,
  RS,
  TTY,
  VFS,
} from '@drvs/drvmm-core';
import { MolContainer } from '@drvs/webassembly';
import { instrument } from '@drvs/webassembly/loader';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { scaled } from '../../../test/support/lab.js';
import { DS_EXCLUSIVE, DS_NOHANG } from '../src/abi/ds-calls.js';
import type { Server, ServerPort } from '../src/abi/server.js';
import type { Pm } from '../src/mol/servers/pm/pm.js';
import type { DsServer } from '../src/storage/ds/ds.js';
import type { TtyServer } from '../src/storage/tty/main.js';
import type { VfsServer } from '../src/storage/vfs/main.js';
import { nobody, specAlone } from '../src/testing/alone.js';
import { assemble } from './programs.js';

/**
 * Rounds of one fault of each kind in each server. `FAULTS=200 ./drvs test -- libs/webassembly/test/server-faults` tells what the table of
 * docs/internals/faults.md says.
 */
const FAULTS = Number(process.env.FAULTS ?? scaled({ ci: 2, lab: 50 }));
const SERVERS = [PM, VFS, TTY, DS];
const KINDS = ['crash', 'crash behind the answer', 'hang', 'nonsense', 'corrupt state'] as const;
type Kind = (typeof KINDS)[number];
/** The rows of that table. */
const TITLES: Record<Kind, string> = {
  crash: 'crash before the call is served',
  'crash behind the answer': 'crash after the answer',
  hang: 'hangs',
  nonsense: 'answers nonsense',
  'corrupt state': 'something in its tables is garbage',
};

/**
 * Uses all servers for ever: writes a number to a file and reads it back, asks for its parent, shares the number, sends it to
 * a group under a lock, and now and then forks, writes a line or has the file made durable.
 * It ends at the first answer that is wrong, with a code that tells which.
 */
const WORKER = `(module
  (import "wasi_snapshot_preview1" "path_open" (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_pwrite" (func $pwrite (param i32 i32 i32 i64 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_pread" (func $pread (param i32 i32 i32 i64 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_sync" (func $sync (param i32) (result i32)))
  (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
  (import "dvos" "getppid" (func $getppid (result i32)))
  (import "dvos" "ds_publish" (func $publish (param i32 i32 i32 i32 i32) (result i32)))
  (import "dvos" "ds_retrieve" (func $retrieve (param i32 i32 i32 i32) (result i32)))
  (import "dvos" "lock" (func $lock (param i32 i32 i32 i32) (result i32)))
  (import "dvos" "unlock" (func $unlock (param i32 i32) (result i32)))
  (import "dvos" "group_join" (func $join (param i32 i32 i32) (result i32)))
  (import "dvos" "group_send" (func $send (param i32 i32 i32 i32 i32) (result i32)))
  (import "dvos" "group_receive" (func $receive (param i32 i32 i32 i32 i32 i32) (result i32)))
  (import "dvos" "fork" (func $fork (result i32)))
  (import "dvos" "wait" (func $wait (param i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  (data (i32.const 0) "counter") (data (i32.const 16) "alive\\n")
  ;; At 32: {128, 4} to write, at 40: {136, 4} to read, at 48: {16, 6} for the log.
  (data (i32.const 32) "\\80\\00\\00\\00\\04\\00\\00\\00\\88\\00\\00\\00\\04\\00\\00\\00\\10\\00\\00\\00\\06\\00\\00\\00")
  (func $must (param $wrong i32) (param $code i32) (if (local.get $wrong) (then (call $exit (local.get $code)))))
  (func $next (result i32)
    (call $receive (i32.const 0) (i32.const 7) (i32.const 192) (i32.const 256) (i32.const 64) (i32.const ${DS_NOHANG})))
  ;; The lock is free, its token (at 144) grows, and the group has the number once.
  (func $coordinate (local $token i64)
    (local.set $token (i64.load (i32.const 144)))
    (call $must (call $lock (i32.const 0) (i32.const 7) (i32.const ${DS_EXCLUSIVE | DS_NOHANG}) (i32.const 144)) (i32.const 20))
    (call $must (i64.le_u (i64.load (i32.const 144)) (local.get $token)) (i32.const 21))
    (call $must (call $send (i32.const 0) (i32.const 7) (i32.const 128) (i32.const 4) (i32.const 0)) (i32.const 22))
    (call $must (i32.ne (call $next) (i32.const 4)) (i32.const 23))
    (call $must (i32.ne (i32.load (i32.const 256)) (i32.load (i32.const 128))) (i32.const 24))
    (call $must (call $unlock (i32.const 0) (i32.const 7)) (i32.const 25)))
  ;; A fork makes one child, whose end is told.
  (func $beget (local $child i32)
    (call $must (i32.eqz (local.tee $child (call $fork))) (i32.const 0))
    (call $must (i32.lt_s (local.get $child) (i32.const 0)) (i32.const 26))
    (call $must (i32.ne (call $wait (i32.const -1) (i32.const 0) (i32.const 0)) (local.get $child)) (i32.const 27)))
  (func (export "_start") (local $i i32) (local $fd i32)
    (call $must (call $open (i32.const 3) (i32.const 0) (i32.const 0) (i32.const 7) (i32.const 0) (i64.const 86) (i64.const 0)
      (i32.const 0) (i32.const 64)) (i32.const 10))
    (local.set $fd (i32.load (i32.const 64)))
    (call $must (i32.lt_s (call $join (i32.const 0) (i32.const 7) (i32.const 0)) (i32.const 1)) (i32.const 28))
    (call $must (i32.ne (call $next) (i32.const 4)) (i32.const 29))
    (loop $on
      (local.set $i (i32.add (local.get $i) (i32.const 1)))
      (i32.store (i32.const 128) (local.get $i))
      (call $must (call $pwrite (local.get $fd) (i32.const 32) (i32.const 1) (i64.const 0) (i32.const 64)) (i32.const 11))
      (call $must (call $pread (local.get $fd) (i32.const 40) (i32.const 1) (i64.const 0) (i32.const 64)) (i32.const 12))
      (call $must (i32.ne (i32.load (i32.const 136)) (local.get $i)) (i32.const 13))
      (call $must (call $getppid) (i32.const 14))
      (call $must (i32.lt_s (call $publish (i32.const 0) (i32.const 7) (i32.const 128) (i32.const 4) (i32.const 0)) (i32.const 1)) (i32.const 15))
      (call $must (i32.ne (call $retrieve (i32.const 0) (i32.const 7) (i32.const 136) (i32.const 4)) (i32.const 4)) (i32.const 16))
      (call $must (i32.ne (i32.load (i32.const 136)) (local.get $i)) (i32.const 17))
      (call $coordinate)
      (if (i32.eqz (i32.and (local.get $i) (i32.const 3))) (then (call $beget)))
      (if (i32.eqz (i32.and (local.get $i) (i32.const 15))) (then
        (call $must (call $write (i32.const 1) (i32.const 48) (i32.const 1) (i32.const 64)) (i32.const 18))))
      (if (i32.eqz (i32.and (local.get $i) (i32.const 511))) (then
        (call $must (call $sync (local.get $fd)) (i32.const 19))))
      (br $on))))`;

interface Fault {
  readonly server: Endpoint;
  readonly kind: Kind;
  readonly choose: number;
  /** Calls that are served before it. */
  after: number;
  /** What is overwritten; by default `choose` says. */
  readonly target?: (server: Server) => Target;
  /** It may meet RS's notification, too: the program may be waiting for ever. */
  readonly isUrgent?: boolean;
}
type Target = [object, string];

/** The fault that is due. */
let armed: Fault | null = null;

/** Stands between a server and its messages, and does to it what is armed. */
class Faulty implements Server {
  readonly endpoint: Endpoint;
  #hangs = false;

  constructor(
    private readonly server: Server,
    private readonly port: ServerPort,
  ) {
    this.endpoint = server.endpoint;
    // VFS drives TTY by calls, not by messages.
    if (server.endpoint === TTY) {
      const tty = server as TtyServer;
      const write = tty.write.bind(tty);
      tty.write = (minor, bytes) =>
        this.#suffer(
          () => write(minor, bytes),
          () => -777_777,
          () => write(minor, bytes),
        );
    }
  }

  onMessage(message: Message, data: Uint8Array): void {
    if (this.#hangs) return;
    const serve = () => this.server.onMessage(message, data);
    if (message.source < FIRST_USER_SLOT && !armed?.isUrgent) serve();
    else
      this.#suffer(
        serve,
        () => {
          message.type = -777_777;
          this.port.reply(message.source, message);
        },
        () => {},
      );
  }

  /** Does the work as the fault has it that is due. */
  #suffer<T>(work: () => T, nonsense: () => T, hang: () => T): T {
    if (armed?.server !== this.endpoint || armed.after-- > 0) return work();
    const fault = armed;
    const { kind } = fault;
    armed = null;
    if (kind === 'nonsense') return nonsense();
    if (kind === 'hang') {
      this.#hangs = true;
      return hang();
    }
    if (kind === 'corrupt state') corrupt(this.server, fault);
    if (kind === 'crash') throw new TypeError('a fault was injected');
    const result = work();
    if (kind === 'crash behind the answer') throw new TypeError('a fault was injected');
    return result;
  }

  onCancelled(caller: Endpoint): void {
    this.server.onCancelled?.(caller);
  }
}

/** Overwrites one of the things that a server goes by. */
function corrupt(server: Server, { choose, target }: Fault): void {
  const garbage = [Number.NaN, null, -1, 'garbage', undefined][choose % 5];
  const targets = tablesOf(server, choose);
  const [object, key] = target?.(server) ?? targets[Math.floor(choose / 5) % targets.length]!;
  Reflect.set(object, key, garbage);
}

/** The fields of an object, and those of the first row of each of its maps. `private` ones are reached, `#` ones are not. */
function fieldsOf(object: object): Target[] {
  return Object.entries(object).flatMap(([key, value]): Target[] => {
    if (key === 'port') return [];
    const [row] = value instanceof Map ? value.values() : [];
    return [[object, key], ...fieldsOf(row ?? {})];
  });
}

function tablesOf(server: Server, choose: number): Target[] {
  switch (server.endpoint) {
    case PM: {
      const { state } = server as Pm;
      const [entry] = state.table.alive();
      return [[state, 'waiting'], [state, 'table'], ...fieldsOf(entry!), ...fieldsOf(state.table.slots)];
    }
    case VFS: {
      const { state } = server as VfsServer;
      const [process] = [...state.processes.values()].slice(-1);
      const descriptor = process?.find(choose % 5, 0);
      const own: Target[] = [
        [state, 'lookup'],
        [state, 'waiting'],
        [state, 'pipeMemory'],
      ];
      if (typeof descriptor !== 'object') return own;
      const { filp } = descriptor;
      return [...own, [descriptor, 'filp'], [descriptor, 'rights'], [filp, 'inode'], [filp, 'position']];
    }
    case TTY:
      return [
        [server, 'store'],
        [server, 'control'],
      ];
    default: {
      const { entries, coordination } = server as DsServer;
      const [entry] = entries.values();
      return [
        [server, 'entries'],
        [server, 'subscriptions'],
        [server, 'waiting'],
        ...[entry ?? {}, coordination.locks, coordination.groups].flatMap(fieldsOf),
      ];
    }
  }
}

const folder = mkdtempSync(join(tmpdir(), 'drvs-faults-'));
const events: ContainerEvent[] = [];
const gaveUp: string[] = [];
let container: MolContainer;
let worker: number;

const call = <T>(method: ContainerMethod, params: object, body: Uint8Array = new Uint8Array(0)): Promise<T> =>
  container.call(method, params, {
    method,
    body,
    signal: new AbortController().signal,
    chunk: async () => {},
  }) as Promise<T>;

async function open(): Promise<void> {
  container = new MolContainer({
    spec: specAlone('faults', { memoryMiB: 512 }),
    incarnation: 'faults',
    dataFolder: folder,
    transport: nobody(),
    instrument: async (_hash, bytes) => instrument(bytes).module,
    emit: (event) => events.push(event),
    dress: (server, port) => (server.endpoint === RS ? server : new Faulty(server, port)),
    supervision: { beatMs: 20, failuresMost: Number.POSITIVE_INFINITY },
    restart: (reason) => gaveUp.push(reason),
  });
  await container.start();
  await call('file.write', { path: '/worker', mode: 0o755 }, assemble(WORKER));
  await call('file.write', { path: '/precious' }, Buffer.from('all of it'));
  await start();
}

async function close(): Promise<void> {
  await container?.stop(0);
  rmSync(folder, { recursive: true, force: true });
}

const log = console.error;

beforeAll(() => {
  console.error = () => {};
  return open();
}, 60_000);

afterAll(() => {
  console.error = log;
  return close();
});

/** Damage that has not shown after so many looks is not in anybody's way. */
const UNNOTICED_TURNS = 30;
/** Of the program to PM, and to DS, before they repeat. */
const CALLS_OF_A_ROUND = 6;
const read = async (path: string) =>
  Buffer.from((await call<{ body: Uint8Array }>('file.read', { path })).body);
const counter = async () => (await read('/counter')).readUInt32LE(0);

async function start(): Promise<void> {
  await call('file.write', { path: '/counter' }, new Uint8Array(4));
  worker = (await call<{ pid: number }>('process.start', { program: '/worker' })).pid;
}

/** Looks a thousand times a second, `turns` times at most. @returns whether it has come true */
async function until(
  isSo: () => boolean | Promise<boolean>,
  turns = Number.POSITIVE_INFINITY,
): Promise<boolean> {
  for (let turn = 0; turn < turns; turn++) {
    if (gaveUp.length > 0) throw new Error(gaveUp[0]);
    if (await isSo()) return true;
    await new Promise((resolve) => setTimeout(resolve, 1));
  }
  return false;
}

/** From crashes until the program had got on. */
const pausesMs: number[] = [];

type Outcome = 'goes on' | 'it is ended' | 'a call fails';

/** Injects a fault while the program works, and leaves one working. @returns what came of it for the program, and how it ended */
async function suffer(fault: Fault): Promise<[Outcome, string?]> {
  events.length = 0;
  const hasBegun = () => events.some(({ kind }) => kind === 'server.restarted');
  const end = () => events.find(({ kind, pid }) => kind === 'process.exited' && pid === worker)?.text;
  const getsOn = async () => {
    const reached = await counter();
    // Through a fork, too.
    await until(async () => end() !== undefined || (await counter()) > reached + 8);
  };
  armed = { ...fault };
  await until(() => armed === null);
  const injectedAt = performance.now();
  if (fault.kind === 'corrupt state' && !(await until(hasBegun, UNNOTICED_TURNS))) {
    // Nobody has run into it: what does it do to the next instance?
    armed = { ...fault, kind: 'crash', after: 0, isUrgent: true };
  }
  await until(hasBegun);
  armed = null;
  await getsOn();
  if (fault.kind === 'crash') pausesMs.push(performance.now() - injectedAt);
  expect((await read('/precious')).toString()).toBe('all of it');
  const text = end();
  if (text === undefined) return ['goes on'];
  events.length = 0;
  await start();
  await getsOn();
  expect([text, end()]).toEqual([text, undefined]);
  return [text.includes('exit code') ? 'a call fails' : 'it is ended', text];
}

function tableOf(results: readonly (Fault & { outcome: Outcome })[]): string {
  const cell = (server: Endpoint, kind: Kind) => {
    const own = results.filter((result) => result.server === server && result.kind === kind);
    const counts = [...Map.groupBy(own, ({ outcome }) => outcome)].sort((a, b) => b[1].length - a[1].length);
    return counts.map(([outcome, { length }]) => `${length}: ${outcome}`).join('<br>');
  };
  const head = ['fault', ...SERVERS.map((server) => formatEndpoint(server))];
  const rows = KINDS.map((kind) => [TITLES[kind], ...SERVERS.map((server) => cell(server, kind))]);
  const widths = head.map((_, at) => Math.max(...[head, ...rows].map((row) => row[at]!.length)));
  return [head, widths.map((width) => '-'.repeat(width)), ...rows]
    .map((row) => `| ${row.map((text, at) => text.padEnd(widths[at]!)).join(' | ')} |\n`)
    .join('');
}

test.each<[string, Endpoint, Fault['target'], Outcome]>([
  ['the locks', DS, (ds) => [(ds as DsServer).coordination.locks, 'clients'], 'it is ended'],
  ['the groups', DS, (ds) => [(ds as DsServer).coordination.groups, 'groups'], 'it is ended'],
  [
    'what only the end of a process looks at',
    DS,
    (ds) => [(ds as DsServer).coordination.groups, 'joined'],
    'goes on',
  ],
  ['the slots of the nodes', PM, (pm) => [(pm as Pm).state.table.slots, 'byNode'], 'goes on'],
])(
  'the container outlives the loss of %s',
  async (_what, server, target, expected) => {
    const [outcome] = await suffer({ server, kind: 'corrupt state', choose: 1, after: 0, target });
    expect(outcome).toBe(expected);
  },
  60_000,
);

test('a process that has nothing to do with damaged locks goes on', async () => {
  const { pid } = await call<{ pid: number }>('process.start', { program: '/bin/sleep', args: ['999'] });
  const target = (ds: Server): Target => [(ds as DsServer).coordination.locks, 'table'];
  await suffer({ server: DS, kind: 'corrupt state', choose: 1, after: 0, target });
  await call('process.kill', { pid, signal: 'TERM' });
  expect(await call('process.wait', { pid })).toMatchObject({ signal: 'SIGTERM' });
}, 60_000);

test(
  'servers that crash, hang, answer nonsense or lose their minds begin anew, and programs go on',
  async () => {
    const results: (Fault & { outcome: Outcome })[] = [];
    let seed = 7;
    for (let round = 0; round < FAULTS; round++) {
      // PM remembers thousands of ended children, which would make each round slower than the last.
      if (round % 3 === 2) await close().then(open);
      for (const server of SERVERS) {
        for (const kind of KINDS) {
          seed = (Math.imul(seed, 1_103_515_245) + 12_345) >>> 0;
          const fault = {
            server,
            kind,
            choose: seed >>> 8,
            after: server === TTY ? 0 : round % CALLS_OF_A_ROUND,
          };
          const [outcome, end] = await suffer(fault);
          if (kind !== 'corrupt state') expect([fault, end]).toEqual([fault, undefined]);
          results.push({ ...fault, outcome });
        }
      }
    }
    if (process.env.FAULTS === undefined) return;
    pausesMs.sort((a, b) => a - b);
    const [median, most] = [pausesMs[pausesMs.length >> 1]!, pausesMs.at(-1)!].map(Math.round);
    process.stderr.write(`${tableOf(results)}pauses: median ${median} ms, at most ${most} ms\n`);
  },
  Math.max(120_000, FAULTS * 10_000),
);
