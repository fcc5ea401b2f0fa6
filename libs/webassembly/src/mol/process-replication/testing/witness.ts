/**
 * The simulation's program, and the server that checks its calls. The program hashes all its inputs, and sends that hash with each
 * call. Both sides fold the hashes that took effect into a chain, so a lost or repeated call, or an input that a recovery has
 * given another reply, shows at the next call.
 */
import { type Endpoint, MAX_RIDING_BYTES, Message, SUSPENDED, VFS, type World } from '@drvs/drvmm-core';
import type { Server } from '../../../abi/server.js';
import { VFS_WRITE, WRITE_IS_BUFFERED } from '../../../abi/vfs-calls.js';
import { KNOWN_IMPORTS } from '../../../loader/imports.js';
import type { Caller, SystemCall } from '../../../wasm/kernel/caller.js';
import { dvosCalls } from '../../../wasm/kernel/dvos-calls.js';
import type { CallTables } from '../../../wasm/kernel/guarded-call.js';
import { clock_time_get } from '../../../wasm/wasi/clocks.js';
import { begin, mustWait, result } from '../../../wasm/wasi/vfs-request.js';

export const SIGUSR1 = 10;
const [HASH, CHAIN, SIGNALS] = [10, 11, 12];
const MULTIPLIER = 0x2c1b_3c6d;
const DATA = new Uint8Array(MAX_RIDING_BYTES);

/** Its path depends on no clock, so that a seed repeats a run. Each step keeps the chain in another block of memory. */
export const PROGRAM = `(module
  (import "wasi_snapshot_preview1" "fd_write" (func $call (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "clock_time_get" (func $clock (param i32 i64 i32) (result i32)))
  (import "wasi_snapshot_preview1" "sched_yield" (func $yield (result i32)))
  (import "dvos" "sigaction" (func $sigaction (param i32 i32) (result i32)))
  (memory (export "memory") 2 8)
  (table 3 funcref) (elem (i32.const 2) $signalled)
  (global $hash (mut i32) (i32.const 1))
  (global $signals (mut i32) (i32.const 0))
  (func $mix (param i32 i32) (result i32)
    (i32.mul (i32.rotl (i32.xor (local.get 0) (local.get 1)) (i32.const 13)) (i32.const ${MULTIPLIER})))
  (func $take (param i32) (global.set $hash (call $mix (global.get $hash) (local.get 0))))
  (func $signalled (param i32)
    (global.set $signals (i32.add (global.get $signals) (i32.const 1)))
    (call $take (local.get 0)))
  (func $cell (param i32) (result i32)
    (i32.add (i32.const 64) (i32.mul (i32.rem_u (local.get 0) (i32.const 31)) (i32.const 4096))))
  (func (export "_start") (local $step i32) (local $hash i32) (local $chain i32) (local $reply i32)
    (drop (call $sigaction (i32.const ${SIGUSR1}) (i32.const 2)))
    (loop $again
      ;; Long runs of calls alternate with stretches in which it reads its clock.
      (if (i32.lt_u (i32.rem_u (local.get $step) (i32.const 90)) (i32.const 30)) (then
        (drop (call $clock (i32.const 0) (i64.const 0) (i32.const 0)))
        (call $take (i32.load (i32.const 0)))))
      (if (i32.eqz (i32.rem_u (local.get $step) (i32.const 90))) (then (call $take (memory.grow (i32.const 1)))))
      (if (i32.eqz (i32.rem_u (local.get $step) (i32.const 7))) (then (drop (call $yield))))
      (local.set $hash (global.get $hash))
      (local.set $chain (i32.load (call $cell (local.get $step))))
      (local.set $reply (call $call (i32.const 1) (local.get $hash) (local.get $chain) (global.get $signals)))
      (if (i32.lt_s (local.get $reply) (i32.const 0)) (then (unreachable)))
      (call $take (local.get $reply))
      (local.set $step (i32.add (local.get $step) (i32.const 1)))
      (i32.store (call $cell (local.get $step)) (call $mix (local.get $chain) (local.get $hash)))
      (br $again))))`;

function mix(chain: number, hash: number): number {
  const both = chain ^ hash;
  return Math.imul((both << 13) | (both >>> 19), MULTIPLIER);
}

function write(caller: Caller, fd: number, ...words: number[]): number {
  if (caller.step === 0) {
    begin(caller, VFS_WRITE, fd);
    caller.message.words.set(words, HASH);
    if (mustWait(caller)) return SUSPENDED;
  }
  return result(caller) < 0 ? -1 : result(caller) + caller.replyData().length;
}

export function systemCalls(): CallTables {
  const used: Record<string, SystemCall> = {
    clock_time_get,
    fd_write: write,
    sched_yield: (caller) => (caller.step++ === 0 ? caller.yield() : 0),
  };
  const wasi = Object.fromEntries(KNOWN_IMPORTS.map(({ name }) => [name, used[name] ?? (() => -1)]));
  return {
    wasi_snapshot_preview1: wasi,
    wasi_unstable: wasi,
    dvos: dvosCalls({ index: 0, name: '', count: 1 }),
  };
}

/** All that has taken effect. */
export interface Effects {
  readonly calls: number;
  readonly chain: number;
  /** How many the program had had by its latest call. */
  readonly signals: number;
}

/** Stands for VFS. Some calls wait before they take effect, as a write to a full pipe does. */
export class Witness implements Server {
  readonly endpoint = VFS;
  readonly #waiting = new Set<Message>();

  constructor(
    public effects: Effects,
    private readonly world: World,
    private readonly later: (ms: number, run: () => void) => void,
    private readonly reply: (to: Endpoint, message: Message, data: Uint8Array) => void,
  ) {}

  onMessage(message: Message): void {
    if (message.type !== VFS_WRITE) return;
    const { random } = this.world;
    if (!random.isLucky(0.03)) {
      this.#perform(message, random.isLucky(0.8));
      return;
    }
    const call = new Message();
    call.copyFrom(message);
    this.#waiting.add(call);
    this.later(random.between(1, 150), () => {
      if (this.#waiting.delete(call)) this.#perform(call, false);
    });
  }

  onCancelled(): void {
    this.#waiting.clear();
  }

  #perform({ source, words }: Message, isBuffered: boolean): void {
    const { calls, chain } = this.effects;
    const { random } = this.world;
    if (words[CHAIN] !== chain)
      this.world.violation(`the program and the server disagree after ${calls} calls`);
    this.effects = { calls: calls + 1, chain: mix(chain, words[HASH]!), signals: words[SIGNALS]! };
    const reply = new Message();
    reply.type = random.below(1_000_000);
    reply.words[WRITE_IS_BUFFERED] = Number(isBuffered);
    const bytes = isBuffered ? 0 : random.isLucky(0.05) ? DATA.length : random.below(9);
    this.reply(source, reply, DATA.subarray(0, bytes));
  }
}
