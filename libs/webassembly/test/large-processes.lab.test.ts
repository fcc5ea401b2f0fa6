import type { ContainerEvent, MemoryShiftState } from '@drvs/contracts';
import { afterAll, afterEach, beforeAll, describe, expect, test } from '@jest/globals';
import { Drvm } from '../../../test/conformance/drvm.js';
import { assemble } from './programs.js';

const MIB = 1_048_576;
const SLOT_BYTES = 8192;
const FIRST_SLOT = 65_536;

/** Each puts something at `$at`, by another way into the memory. */
const WRITES = [
  '(i64.store (local.get $at) (i64.extend_i32_u (local.get $at)))',
  '(drop (call $random (local.get $at) (i32.const 8)))',
  '(drop (call $clock (i32.const 0) (i64.const 0) (local.get $at)))',
  '(drop (call $args (i32.const 2000) (local.get $at)))',
  `(drop (call $write (i32.load (i32.const 44)) (i32.const 0) (i32.const 1) (i32.const 8)))
   (i32.store (i32.const 48) (local.get $at)) (i32.store (i32.const 52) (i32.const 1))
   (drop (call $read (i32.load (i32.const 40)) (i32.const 48) (i32.const 1) (i32.const 8)))`,
  `(local.set $at (i32.shl (memory.grow (i32.const 1)) (i32.const 16)))
   (i64.store (local.get $at) (i64.const 77))`,
];

/**
 * Has 600 MiB, mostly untouched. It writes to one fresh slot after another, asleep in between, and keeps their sum in a local.
 * At SIGUSR1 it exits with 0 if the memory has the same sum.
 */
const SPARSE = assemble(`(module
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "poll_oneoff" (func $poll (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "random_get" (func $random (param i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "clock_time_get" (func $clock (param i32 i64 i32) (result i32)))
  (import "wasi_snapshot_preview1" "args_get" (func $args (param i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
  (import "dvos" "pipe" (func $pipe (param i32 i32) (result i32)))
  (import "dvos" "sigaction" (func $sigaction (param i32 i32) (result i32)))
  (memory (export "memory") ${600 * 16}) (data (i32.const 0) "\\10\\00\\00\\00\\01") (data (i32.const 16) "x")
  (table 3 funcref) (elem (i32.const 2) $release)
  (global $isReleased (mut i32) (i32.const 0))
  (func $release (param i32) (global.set $isReleased (i32.const 1)))
  (func (export "_start") (local $at i32) (local $slot i32) (local $sum i64)
    (drop (call $sigaction (i32.const 10) (i32.const 2)))
    (drop (call $pipe (i32.const 40) (i32.const 0)))
    (i32.store (i32.const 1016) (i32.const 1))
    (i64.store (i32.const 1024) (i64.const 50000000))
    (local.set $slot (i32.const ${FIRST_SLOT}))
    (loop $next
      ${WRITES.map(
        (write) => `(local.set $at (local.get $slot)) ${write}
          (if (i64.eqz (i64.load (local.get $at))) (then (call $exit (i32.const 2))))
          (local.set $sum (i64.add (local.get $sum) (i64.load (local.get $at))))
          (local.set $slot (i32.add (local.get $slot) (i32.const ${SLOT_BYTES})))`,
      ).join('\n')}
      (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))
      (drop (call $poll (i32.const 1000) (i32.const 1100) (i32.const 1) (i32.const 1200)))
      (br_if $next (i32.eqz (global.get $isReleased))))
    (local.set $at (i32.const ${FIRST_SLOT}))
    (loop $check
      (local.set $sum (i64.sub (local.get $sum) (i64.load (local.get $at))))
      (local.set $at (i32.add (local.get $at) (i32.const ${SLOT_BYTES})))
      (br_if $check (i32.lt_u (local.get $at) (i32.shl (memory.size) (i32.const 16)))))
    (call $exit (i64.ne (local.get $sum) (i64.const 0)))))`);

describe('a process that fills most of its slice', () => {
  let drvm: Drvm;

  beforeAll(async () => {
    drvm = await Drvm.start({ nodes: 2, memoryMiB: 1024, lostAfterMs: 60_000 });
    await drvm.upload('/bin/sparse', SPARSE);
  });

  afterAll(() => drvm?.stop());

  test('is copied while it runs, by pre-copy and by post-copy, and no write is lost', async () => {
    const { pid } = await drvm.call('process.start', { program: '/bin/sparse', node: 'node1' });
    const printed = async () => (await drvm.call('process.output', { pid })).nextOffset;
    for (const [mode, to] of [
      ['pre-copy', 'node2'],
      ['post-copy', 'node1'],
    ] as const) {
      const before = await printed();
      await drvm.until(async () => (await printed()) > before);
      const { rounds, bytes } = await drvm.call('process.migrate', { pid, to, mode, requestKey: mode });
      expect(rounds).toBeGreaterThan(1);
      expect(bytes).toBeLessThan(100 * MIB);
    }
    await drvm.call('process.kill', { pid, signal: 'USR1' });
    expect(await drvm.call('process.wait', { pid })).toEqual({ exitCode: 0, signal: null, reason: null });
  }, 120_000);
});

/** Stops itself; then grows by `mib` MiB at once, uses the new memory and exits with 0; with 1 if it is refused. */
const grower = (mib: number) =>
  assemble(`(module
    (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
    (import "dvos" "getpid" (func $getpid (result i32)))
    (import "dvos" "kill" (func $kill (param i32 i32) (result i32)))
    (memory (export "memory") 1)
    (func (export "_start") (local $page i32)
      (drop (call $kill (call $getpid) (i32.const 19)))
      (local.set $page (i32.add (i32.const ${mib * 16 - 1}) (memory.grow (i32.const ${mib * 16}))))
      (if (i32.ne (local.get $page) (i32.const ${mib * 16})) (then (call $exit (i32.const 1))))
      (i32.store (i32.shl (local.get $page) (i32.const 16)) (i32.const 1))))`);

describe('a process that outgrows its slice', () => {
  let drvm: Drvm;

  afterEach(() => drvm?.stop());

  /** Slices of 512 MiB on node1 and 256 MiB on node2, and a process on node2 that wants `mib` MiB. */
  async function outgrow(mib: number, isPinned: boolean): Promise<number> {
    drvm = await Drvm.start({ nodes: 2, memoryMiB: 512, lostAfterMs: 60_000 });
    await drvm.limit(1, { memoryMiB: 1024 });
    await drvm.upload('/bin/grower', grower(mib));
    // Unpinned, it starts on the node with the most free memory.
    const { pid, node } = await drvm.call('process.start', {
      program: '/bin/grower',
      node: isPinned ? 'node2' : null,
    });
    expect(node).toBe('node2');
    await drvm.until(async () => (await drvm.call('process.list', {}))[0]?.state === 'stopped');
    await drvm.limit(1, { memoryMiB: 256 });
    await drvm.call('process.kill', { pid, signal: 'CONT' });
    return pid;
  }

  const eventsOf = (kind: ContainerEvent['kind']) => drvm.events.filter((event) => event.kind === kind);

  /** Responds as the control plane does. */
  async function respond(state: MemoryShiftState): Promise<ContainerEvent> {
    await drvm.until(() => eventsOf('memory.wanted').length > 0);
    const [event] = eventsOf('memory.wanted');
    expect(await drvm.call('memory.answer', { id: String(event!.data!.id), state })).toEqual({
      isAwaited: true,
    });
    return event!;
  }

  const exitCodeOf = async (pid: number) => (await drvm.call('process.wait', { pid })).exitCode;

  test('waits until memory has been shifted to it', async () => {
    const pid = await outgrow(200, true);
    expect(await respond('granted')).toMatchObject({ pid, node: 'node2', data: { bytes: 200 * MIB } });
    await drvm.limit(1, { memoryMiB: 400 });
    expect(await exitCodeOf(pid)).toBe(0);
    expect([...eventsOf('process.limited'), ...eventsOf('process.migrated')]).toEqual([]);
    expect(await drvm.call('memory.answer', { id: 'outdated', state: 'working' })).toEqual({
      isAwaited: false,
    });
  });

  test('moves to a slice with room when the control plane does not respond', async () => {
    const pid = await outgrow(200, false);
    expect(await exitCodeOf(pid)).toBe(0);
    expect(eventsOf('process.migrated')).toMatchObject([{ pid, data: { from: 'node2', to: 'node1' } }]);
  });

  test('is refused when nothing can be shifted and it is pinned', async () => {
    const pid = await outgrow(200, true);
    await respond('refused');
    expect(await exitCodeOf(pid)).toBe(1);
    expect(eventsOf('process.limited')).toMatchObject([{ pid }]);
  });

  test('is refused without asking when the whole DRVM has too little', async () => {
    expect(await exitCodeOf(await outgrow(900, false))).toBe(1);
    expect(eventsOf('memory.wanted')).toEqual([]);
  });
});
