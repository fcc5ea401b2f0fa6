import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker } from 'node:worker_threads';
import { endingOfSignal, SIGKILL } from '@drvs/dvos/processes';
import { KNOWN_IMPORTS } from '../../../loader/imports.js';
import { growMemory, mustWaitToGrow } from '../memory-growth.js';
import { MUST_WAIT } from '../memory-waits.js';
import { sharedModuleOf } from '../modules.js';
import type { GuestProcess } from '../process.js';
import { resumeInterrupted } from '../turn.js';
import {
  Field,
  GROW,
  MAILBOX_VERSION,
  type Mail,
  Mailbox,
  Order,
  State,
  type ThreadData,
} from './mailbox.js';

/** What a thread needs of the container's memory: its engine, its stacks, and memories that wait for its collector. */
export const THREAD_BYTES = 16 * 1024 * 1024;

/** A container outlives an upgrade and starts threads from the installed files, so this path must not change. */
const MAIN = new URL('../../../../dist/wasm/kernel/vcpu/main.js', import.meta.url);

const grow = (process: GuestProcess, pages: number): number =>
  mustWaitToGrow(process, pages) ? MUST_WAIT : growMemory(process, pages);

/** Called from the event loop, never from within a turn on the kernel's thread. */
export interface ThreadEvents {
  /** It can take a process: it has started, or a turn is over. */
  idle(): void;
  /** The process waits in an immediate call until `reply`. */
  called(process: GuestProcess, isGrowth: boolean): void;
  /** It waits for that page until `reply`. */
  faulted?(page: number): void;
  /** The process is the kernel's again; `isPreempted`: and wants nothing of it but to go on computing. */
  returned(process: GuestProcess, isPreempted: boolean, ranMs: number): void;
  /** The thread is gone. A process that ran on it has been returned before, ended. */
  failed(error: Error): void;
}

/**
 * The kernel's end of a vCPU thread (`main.ts`). Both have a machine of their own for a process, over the one shared
 * memory; a turn carries the stack and the globals there and back. Meanwhile `process.thread` is set, and the kernel
 * leaves those alone.
 */
export class VcpuThread {
  process: GuestProcess | null = null;
  /** It has started and has no turn, not even an abandoned one. */
  isIdle = false;
  /** All that it has used until the end of its latest turn. */
  cpuMs = 0;
  readonly #mailbox = new Mailbox();
  readonly #worker: Worker;
  readonly #port: MessagePort;
  /** The numbers by which the thread knows its machines, and where those that mark writes do so. */
  readonly #machines = new Map<GuestProcess, { machine: number; cards?: WebAssembly.Memory }>();
  #nextMachine = 0;
  #isAsking = false;
  #isClosed = false;
  #whenBack: (() => void)[] = [];

  constructor(
    private readonly events: ThreadEvents,
    paged?: ThreadData['paged'],
  ) {
    const { port1, port2: port } = new MessageChannel();
    this.#port = port1;
    const workerData: ThreadData = {
      version: MAILBOX_VERSION,
      buffer: this.#mailbox.buffer,
      port,
      imports: KNOWN_IMPORTS,
      timeOrigin: performance.timeOrigin,
      paged,
    };
    this.#worker = new Worker(MAIN, { name: 'vcpu', workerData, transferList: [port], execArgv: [] });
    this.#worker.on('error', (error: Error) => this.#fail(error));
    void this.#mailbox.watch(() => {
      if (!this.#isClosed) this.#poll();
      return !this.#isClosed;
    });
  }

  /** Begins a turn of a suspended process with shared memory. */
  run(process: GuestProcess, turnMs: number): void {
    const { fields } = this.#mailbox;
    this.isIdle = false;
    this.process = process;
    process.thread = this;
    fields[Field.machine] = this.#machineOf(process);
    fields[Field.memoryBytes] = process.memoryBytes;
    fields[Field.handler] = process.handler;
    fields[Field.signal] = process.signal;
    fields[Field.hasResult] = Number(process.hasResult);
    fields[Field.result] = process.result;
    fields[Field.turnMs] = turnMs;
    fields[Field.clockOffsetMs] = process.log === null ? process.clockOffsetMs : Number.NaN;
    fields[Field.processCpuMs] = process.cpuMsUsed;
    process.hasResult = false;
    this.#mailbox.putContext(process.exports, process.module.meta.globals, process);
    this.#mailbox.order = Order.none;
    this.#mailbox.release();
  }

  #machineOf(process: GuestProcess): number {
    const known = this.#machines.get(process);
    const { module, exports, tracker } = process;
    const cards = tracker?.marking ? tracker.cards.memory : undefined;
    if (known !== undefined && known.cards === cards) return known.machine;
    if (known !== undefined) this.#port.postMessage({ machine: known.machine } satisfies Mail);
    const machine = this.#nextMachine++;
    this.#machines.set(process, { machine, cards });
    const build = tracker?.marking?.build ?? sharedModuleOf(module);
    const parts = { module: build, memory: exports.memory, cards, globals: module.meta.globals };
    this.#port.postMessage({ machine, parts } satisfies Mail);
    return machine;
  }

  /** Lets a process that waits for the kernel go on: makes its call, or says that its page is there. */
  reply(): void {
    if (!this.#isAsking) return;
    this.#isAsking = false;
    const { process } = this;
    const { fields, state } = this.#mailbox;
    if (process !== null && state === State.calling) {
      const call = fields[Field.call]!;
      fields[Field.result] =
        call === GROW
          ? grow(process, fields[Field.arguments]!)
          : process.host.processor.callFor(process, call, fields.subarray(Field.arguments));
      fields[Field.memoryBytes] = process.memoryBytes;
    }
    this.#mailbox.release();
  }

  /** Ends the turn at the next safe point. `whenBack` is called then, or when the process is forgotten. */
  recall(whenBack?: () => void): void {
    if (whenBack !== undefined) this.#whenBack.push(whenBack);
    this.#mailbox.order = Order.recall;
  }

  /** The process has ended, left, or become another program: a turn of it is abandoned, its machine dropped. */
  forget(process: GuestProcess): void {
    const machine = this.#machines.get(process)?.machine;
    if (machine === undefined) return;
    if (process === this.process) {
      this.#mailbox.order = Order.abandon;
      this.#detach();
      this.reply();
    }
    this.#machines.delete(process);
    this.#port.postMessage({ machine } satisfies Mail);
    this.#mailbox.ringThread();
  }

  /** Ends the thread at once; no more events follow. */
  close(): void {
    this.#isClosed = true;
    this.isIdle = false;
    this.#detach();
    this.#port.close();
    this.#mailbox.ringKernel();
    void this.#worker.terminate();
  }

  /** @param takeBack brings the process up to date, before those who wait for it see it */
  #detach(takeBack?: (process: GuestProcess) => void): GuestProcess | null {
    const { process } = this;
    this.process = null;
    if (process !== null) {
      process.thread = null;
      takeBack?.(process);
    }
    while (this.#whenBack.length > 0) this.#whenBack.pop()!();
    return process;
  }

  #poll(): void {
    const { state, fields } = this.#mailbox;
    if (state === State.starting || state === State.running || this.isIdle || this.#isAsking) return;
    if (state !== State.calling && state !== State.faulting) {
      this.#endTurn(state);
      return;
    }
    this.#isAsking = true;
    if (this.process === null) this.reply();
    else if (state === State.calling) this.events.called(this.process, fields[Field.call] === GROW);
    else this.events.faulted?.(fields[Field.page]!);
  }

  #endTurn(state: State): void {
    const { fields } = this.#mailbox;
    const trap = state === State.trapped ? receiveMessageOnPort(this.#port)!.message : null;
    const cpuMs = fields[Field.threadCpuMs]! - this.cpuMs;
    this.cpuMs += cpuMs;
    this.#mailbox.state = State.idle;
    const process = this.#detach((back) => {
      if (trap !== null) back.trap(trap.error, trap.isUnwinding);
      else this.#mailbox.takeContext(back.exports, back.module.meta.globals, back);
      if (state === State.returned) resumeInterrupted(back);
      back.charge(cpuMs);
    });
    if (process !== null) this.events.returned(process, state === State.preempted, fields[Field.ranMs]!);
    if (this.#isClosed) return;
    // Only now, so that a process that was back for a call is among those that may have the next turn.
    this.isIdle = true;
    this.events.idle();
  }

  #fail(error: Error): void {
    if (this.#isClosed) return;
    const { process } = this;
    this.close();
    if (process !== null) {
      process.ending ??= endingOfSignal(SIGKILL, `its vCPU has failed: ${error.message}`);
      this.events.returned(process, false, 0);
    }
    this.events.failed(error);
  }
}
