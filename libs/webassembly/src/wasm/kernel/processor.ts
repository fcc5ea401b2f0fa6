// (The global of this name is a getter, which takes as long as the clock.)
import { performance } from 'node:perf_hooks';
import { SUSPENDED } from '@drvs/drvmm-core';
import { type ImportModule, KNOWN_IMPORTS, type KnownImport } from '../../loader/imports.js';
import { PAGE_BYTES } from '../../loader/shared-memory.js';
import type { SystemCall } from './caller.js';
import { growMemory, mustWaitToGrow } from './memory-growth.js';
import type { GuestProcess } from './process.js';
import { type GatedCall, gateStack } from './stack-gate.js';
import { StackSlot } from './stack-slot.js';
import { runTurn } from './turn.js';

/**
 * The kernel's thread as a processor of guest code: one stack slot, one process at a time, and the imports through which guests
 * come into the kernel.
 *
 * The imports are the same functions for every process (the running one is `current`), so a process costs no closures.
 * A call that completes at once costs a bound check and the call itself, and allocates nothing. Whatever changes
 * state here is reached through a gate that has proved that there is stack for it (`stack-gate.ts`); a RangeError in
 * the other calls harms the guest alone.
 */

/** A turn of a process, ms, while not too many want one. */
export const SLICE_MS = 2;
/** System calls between two readings of the clock: they cost about a microsecond each, fuel does not count them. */
const CALLS_PER_CLOCK = 64;
/** More than the host takes at a time. */
const MAX_TAKEN_MS = 50;
/** A turn with less than this part left is over. */
const SLICE_REST = 0.15;

/** Immediate calls that change more than the guest's own memory: a lack of stack must not meet them half-way. */
const CHANGING_CALLS: ReadonlySet<string> = new Set(['dvos.grant', 'dvos.revoke']);

export type SystemCalls = Readonly<Record<string, SystemCall>>;

type GuestValue = number | bigint;
type AnyCall = (caller: GuestProcess, ...args: GuestValue[]) => number;

export class Processor {
  readonly imports: WebAssembly.Imports;
  readonly stack = new StackSlot();
  current: GuestProcess | null = null;
  /** How long turns are now. */
  sliceMs = SLICE_MS;
  /** System calls in the present or latest turn, but for those that a vCPU thread serves itself. */
  calls = 0;

  /** In the order of KNOWN_IMPORTS. */
  readonly #unbound: AnyCall[] = [];
  #turnBegan = 0;
  #turnEnds = 0;
  /** Of the present turn, what the host has used for something else: it is made up for. */
  #lostMs = 0;
  /** What the host has taken from guests, by the thread's CPU time, and none has been given back yet. */
  #takenMs = 0;
  /** When the latest turn was over. */
  endedAt = 0;
  #callsToClock = CALLS_PER_CLOCK;

  /** @param calls what is bound to each import module, by the import's name */
  constructor(calls: Record<ImportModule, SystemCalls>) {
    const { memory } = this.stack;
    this.imports = { drvs: { stack_memory: memory } };
    const gated: (GatedCall & { module: string; name: string })[] = [
      { module: 'drvs', name: 'safepoint', parameters: [], results: [], call: () => this.#safepoint() },
      {
        module: 'drvs',
        name: 'memory_grow',
        parameters: ['i32'],
        results: ['i32'],
        call: (pages: number) => this.#grow(pages),
      },
    ];
    for (const known of KNOWN_IMPORTS) {
      const { module, name, parameters, results } = known;
      const bound = calls[module][name];
      if (bound === undefined) throw new Error(`no system call is bound to ${module}.${name}`);
      this.#unbound.push(bound as unknown as AnyCall);
      const call = this.#bind(known, bound as unknown as AnyCall);
      if (known.kind === 'blocking' || CHANGING_CALLS.has(`${module}.${name}`))
        gated.push({ module, name, parameters, results, call });
      else this.#provide(module, name, call);
    }
    for (const [index, gate] of gateStack(memory, gated).entries())
      this.#provide(gated[index]!.module, gated[index]!.name, gate);
  }

  #provide(module: string, name: string, value: WebAssembly.ImportValue): void {
    this.imports[module] ??= {};
    this.imports[module][name] = value;
  }

  /**
   * One turn, from now on: `began` is the clock reading that the caller has just taken. Afterwards the process is suspended or over.
   * @param isBrief it ends with the first call or safe point: the process goes on elsewhere
   * @returns milliseconds that it has used
   */
  run(process: GuestProcess, began: number, isBrief = false): number {
    process.materialize();
    this.current = process;
    this.#lostMs = 0;
    this.#turnBegan = began;
    this.#turnEnds = isBrief ? began : began + this.sliceMs;
    this.#callsToClock = isBrief ? 0 : CALLS_PER_CLOCK;
    this.calls = 0;
    if (!process.hasFuel) process.refuel(this.sliceMs);
    runTurn(process);
    this.current = null;
    this.endedAt = performance.now();
    const ms = this.endedAt - began;
    process.fuelMs += ms;
    return ms - this.#lostMs;
  }

  /**
   * While guests ran for some time the thread had so much less CPU. The clock reports it late and for all of them together; whose
   * turn it was shows in fuel that has lasted for too long.
   */
  taken(ms: number): void {
    this.#takenMs = Math.min(MAX_TAKEN_MS, this.#takenMs + ms);
  }

  /** Makes the running process come to the kernel's attention at its present system call. */
  attend(): void {
    this.#callsToClock = 0;
  }

  /** Milliseconds that `process` has run in the present turn. */
  msOfTurn(process: GuestProcess): number {
    return process === this.current ? performance.now() - this.#turnBegan : 0;
  }

  /** Makes an immediate call, by its index in KNOWN_IMPORTS, for a process that waits in it on a vCPU. */
  callFor(process: GuestProcess, index: number, values: Float64Array): number {
    return this.#unbound[index]!(process, values[0]!, values[1]!, values[2]!, values[3]!);
  }

  #safepoint(): void {
    const process = this.current!;
    if (process.isRewinding) {
      process.arrive();
      return;
    }
    const now = performance.now();
    const lateMs = process.measureFuel(process.fuelMs + now - this.#turnBegan);
    const lostMs = Math.min(lateMs, now - this.#turnBegan - this.#lostMs, this.#takenMs);
    this.#takenMs -= lostMs;
    this.#lostMs += lostMs;
    this.#turnEnds += lostMs;
    const rest = this.#turnEnds - now;
    if (rest > SLICE_REST * this.sliceMs) {
      // Too early: what was run in this turn so far must not count against the new fuel.
      process.refuel(rest);
      process.fuelMs = this.#turnBegan - now;
      return;
    }
    process.refuel(this.sliceMs);
    process.fuelMs = this.#turnBegan - now;
    process.leave();
  }

  #grow(pages: number): number {
    const process = this.current!;
    if (process.isRewinding) process.arrive();
    if (!mustWaitToGrow(process, pages)) return growMemory(process, pages);
    process.host.memoryWaits.wait(process, (pages >>> 0) * PAGE_BYTES);
    return this.#suspend(process);
  }

  /** A blocking call has its result: it goes back to the guest, or is kept where the guest must make room. */
  #finish(process: GuestProcess, result: number): number {
    this.calls++;
    if (process.step !== 0) {
      process.step = 0;
      const { scratch } = process;
      for (let i = 0; i < scratch.length; i++) scratch[i] = 0;
    }
    if (--this.#callsToClock > 0) return result;
    this.#callsToClock = CALLS_PER_CLOCK;
    if (!process.canRun || process.signals.due !== 0 || performance.now() >= this.#turnEnds) {
      process.leaveWith(result);
      return 0;
    }
    return result;
  }

  #suspend(process: GuestProcess): number {
    process.leave();
    return 0;
  }

  /** @returns true when the call has its result already and is not made again. */
  #arrived(process: GuestProcess): boolean {
    process.arrive();
    if (!process.hasResult) return false;
    process.hasResult = false;
    return true;
  }

  #bind(known: KnownImport, call: AnyCall): (...args: never[]) => number {
    return known.kind === 'immediate'
      ? this.#bindImmediate(known.parameters.length, call, known.name === 'clock_time_get' ? 0 : 1)
      : this.#bindBlocking(known.parameters.length, call);
  }

  /** One function per number of parameters: rest parameters would allocate an array per call. */
  #bindImmediate(arity: number, call: AnyCall, counts: 0 | 1): (...args: never[]) => number {
    const caller = () => {
      this.calls += counts;
      return this.current!;
    };
    switch (arity) {
      case 0:
        return () => call(caller());
      case 1:
        return (a: GuestValue) => call(caller(), a);
      case 2:
        return (a: GuestValue, b: GuestValue) => call(caller(), a, b);
      case 3:
        return (a: GuestValue, b: GuestValue, c: GuestValue) => call(caller(), a, b, c);
      case 4:
        return (a: GuestValue, b: GuestValue, c: GuestValue, d: GuestValue) => call(caller(), a, b, c, d);
      default:
        throw new Error(`no immediate system call has ${arity} parameters`);
    }
  }

  #bindBlocking(arity: number, call: AnyCall): (...args: never[]) => number {
    type V = GuestValue;
    const end = (process: GuestProcess, result: number) =>
      result === SUSPENDED ? this.#suspend(process) : this.#finish(process, result);
    switch (arity) {
      case 0:
        return () => {
          const process = this.current!;
          if (process.isRewinding && this.#arrived(process)) return process.result;
          return end(process, call(process));
        };
      case 1:
        return (a: V) => {
          const process = this.current!;
          if (process.isRewinding && this.#arrived(process)) return process.result;
          return end(process, call(process, a));
        };
      case 2:
        return (a: V, b: V) => {
          const process = this.current!;
          if (process.isRewinding && this.#arrived(process)) return process.result;
          return end(process, call(process, a, b));
        };
      case 3:
        return (a: V, b: V, c: V) => {
          const process = this.current!;
          if (process.isRewinding && this.#arrived(process)) return process.result;
          return end(process, call(process, a, b, c));
        };
      case 4:
        return (a: V, b: V, c: V, d: V) => {
          const process = this.current!;
          if (process.isRewinding && this.#arrived(process)) return process.result;
          return end(process, call(process, a, b, c, d));
        };
      case 5:
        return (a: V, b: V, c: V, d: V, e: V) => {
          const process = this.current!;
          if (process.isRewinding && this.#arrived(process)) return process.result;
          return end(process, call(process, a, b, c, d, e));
        };
      case 6:
        return (a: V, b: V, c: V, d: V, e: V, f: V) => {
          const process = this.current!;
          if (process.isRewinding && this.#arrived(process)) return process.result;
          return end(process, call(process, a, b, c, d, e, f));
        };
      case 7:
        return (a: V, b: V, c: V, d: V, e: V, f: V, g: V) => {
          const process = this.current!;
          if (process.isRewinding && this.#arrived(process)) return process.result;
          return end(process, call(process, a, b, c, d, e, f, g));
        };
      case 9:
        return (a: V, b: V, c: V, d: V, e: V, f: V, g: V, h: V, i: V) => {
          const process = this.current!;
          if (process.isRewinding && this.#arrived(process)) return process.result;
          return end(process, call(process, a, b, c, d, e, f, g, h, i));
        };
      case 10:
        return (a: V, b: V, c: V, d: V, e: V, f: V, g: V, h: V, i: V, j: V) => {
          const process = this.current!;
          if (process.isRewinding && this.#arrived(process)) return process.result;
          return end(process, call(process, a, b, c, d, e, f, g, h, i, j));
        };
      default:
        throw new Error(`no blocking system call has ${arity} parameters`);
    }
  }
}
