// The program of a vCPU thread. It computes, reads clocks, and leaves all else to the kernel's thread. Every thread has
// its own copy of what is imported here, so that must stay little: nothing of the monitor or of the contracts.
import { receiveMessageOnPort, workerData } from 'node:worker_threads';
import { DRVS_MODULE, FUEL, MEMORY_GROW, SAFEPOINT, STACK_MEMORY } from '../../../loader/imports.js';
import type { ModuleMeta } from '../../../loader/meta.js';
import { PAGE_TABLE, withPageChecks } from '../../../loader/page-checks.js';
import { PAGE_BYTES, withGuestMemory, withSharedMemory } from '../../../loader/shared-memory.js';
import { type Clocks, isClock, readClock, setNanos } from '../../wasi/time.js';
import { collectGarbage } from '../collect-garbage.js';
import { threadCpuMs } from '../cpu-allowance.js';
import { enterGuest, type GuestExports } from '../guest-exports.js';
import { MUST_WAIT } from '../memory-waits.js';
import { type SavedStack, STACK_HEADER, StackSlot } from '../stack-slot.js';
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
import { PageTable } from './page-table.js';

/** Between two checks of the clock and of the kernel's order: about a tenth of a millisecond. */
const FUEL_PER_CHECK = 20_000;
/** Memories of so many bytes may wait for this thread's collector. */
const MAX_DROPPED_BYTES = 2 * 1024 * 1024;

interface Machine {
  readonly exports: GuestExports;
  readonly globals: ModuleMeta['globals'];
  view: DataView;
}

class Vcpu implements Clocks {
  readonly #mailbox: Mailbox;
  readonly #fields: Float64Array;
  readonly #slot = new StackSlot();
  readonly #stack: SavedStack = { savedStack: new Uint8Array(0), savedStackBytes: 0 };
  readonly #imports: WebAssembly.Imports = {};
  readonly #machines = new Map<number, Machine>();
  readonly #paged: { module: WebAssembly.Module; table: PageTable } | null = null;
  #droppedBytes = 0;
  #current: Machine | null = null;
  #began = 0;
  #isRewinding = false;
  #outcome: State = State.returned;

  constructor(private readonly data: ThreadData) {
    if (data.version !== MAILBOX_VERSION)
      throw new Error('DRVS was upgraded since the DRVM started: restart the DRVM');
    this.#mailbox = new Mailbox(data.buffer);
    this.#fields = this.#mailbox.fields;
    this.#imports[DRVS_MODULE] = {
      [STACK_MEMORY]: this.#slot.memory,
      [SAFEPOINT]: () => this.#safePoint(),
      [MEMORY_GROW]: (pages: number) => this.#grow(pages),
    };
    for (const [index, { module, name, kind }] of data.imports.entries()) {
      const immediate =
        name === 'clock_time_get' ? this.#readClock.bind(this, index) : this.#call.bind(this, index);
      this.#imports[module] ??= {};
      this.#imports[module][name] = kind === 'blocking' ? () => this.#blockingCall() : immediate;
    }
    if (data.paged === undefined) return;
    const { bytes, pageTable } = data.paged;
    this.#imports[DRVS_MODULE][PAGE_TABLE] = pageTable;
    this.#paged = {
      module: new WebAssembly.Module(withPageChecks(withSharedMemory(bytes))),
      table: new PageTable(pageTable),
    };
  }

  serve(): never {
    const readMail = () => this.#readMail();
    for (let state: State = State.idle; ;) {
      this.#fields[Field.threadCpuMs] = threadCpuMs();
      this.#mailbox.yieldToKernel(state, readMail);
      readMail();
      this.#began = performance.now();
      state = this.#turn();
      this.#fields[Field.ranMs] = performance.now() - this.#began;
    }
  }

  #readMail(): void {
    for (let mail = receiveMessageOnPort(this.data.port); mail; mail = receiveMessageOnPort(this.data.port))
      this.#take(mail.message as Mail);
    if (this.#droppedBytes <= MAX_DROPPED_BYTES) return;
    this.#droppedBytes = 0;
    collectGarbage();
  }

  #take({ machine, parts }: Mail): void {
    if (parts === undefined) {
      this.#droppedBytes += this.#machines.get(machine)!.exports.memory.buffer.byteLength;
      this.#machines.delete(machine);
      return;
    }
    const { module, memory, cards, globals } = parts;
    const { exports } = new WebAssembly.Instance(
      this.#paged?.module ?? module,
      withGuestMemory(this.#imports, memory, cards),
    );
    this.#machines.set(machine, {
      exports: exports as GuestExports,
      globals,
      view: new DataView(memory.buffer),
    });
  }

  #turn(): State {
    const fields = this.#fields;
    this.#outcome = State.returned;
    try {
      this.#obey();
      this.#current = this.#machines.get(fields[Field.machine]!)!;
      const { exports, globals } = this.#current;
      this.#followGrowth();
      this.#mailbox.takeContext(exports, globals, this.#stack);
      this.#slot.load(this.#stack);
      exports[FUEL].value = FUEL_PER_CHECK;
      this.#isRewinding = true;
      exports.asyncify_start_rewind(STACK_HEADER);
      enterGuest(exports, fields[Field.handler]!, fields[Field.signal]!);
      exports.asyncify_stop_unwind();
      this.#slot.store(this.#stack);
      this.#mailbox.putContext(exports, globals, this.#stack);
      return this.#outcome;
    } catch (error) {
      this.data.port.postMessage({ error, isUnwinding: this.#outcome !== State.returned });
      return State.trapped;
    } finally {
      this.#current = null;
    }
  }

  #obey(): void {
    if (this.#mailbox.order === Order.abandon) throw new Error('the kernel has abandoned the process');
  }

  /** Memory grows on the kernel's thread, and V8 notifies the others only later. Growing by nothing asks now. */
  #followGrowth(): void {
    const machine = this.#current!;
    if (machine.view.byteLength === this.#fields[Field.memoryBytes]) return;
    machine.exports.memory.grow(0);
    machine.view = new DataView(machine.exports.memory.buffer);
  }

  /** @returns whether the import that asks is the one at which the process had been suspended */
  #arrives(): boolean {
    if (!this.#isRewinding) return false;
    this.#isRewinding = false;
    this.#current!.exports.asyncify_stop_rewind();
    return true;
  }

  #leave(outcome: State): void {
    this.#outcome = outcome;
    this.#slot.clear();
    this.#current!.exports.asyncify_start_unwind(STACK_HEADER);
  }

  #safePoint(): void {
    const fault = this.#paged?.table.fault;
    if (fault !== undefined && fault[1] !== 0) {
      this.#awaitPages(fault[0]!, fault[1]!);
      fault[1] = 0;
      return;
    }
    if (this.#arrives()) return;
    this.#current!.exports[FUEL].value = FUEL_PER_CHECK;
    const isOver = performance.now() - this.#began >= this.#fields[Field.turnMs]!;
    if (isOver || this.#mailbox.order !== Order.none) this.#leave(State.preempted);
  }

  #awaitPages(address: number, length: number): void {
    if (this.#paged === null) return;
    for (let page = Math.floor(address / PAGE_BYTES); page * PAGE_BYTES < address + length; page++) {
      if (!this.#paged.table.isMissing(page)) continue;
      this.#fields[Field.page] = page;
      this.#mailbox.yieldToKernel(State.faulting);
      this.#obey();
    }
  }

  /** The kernel's thread rewinds the process into this very call, makes it, and hands the process back with the result. */
  #blockingCall(): number {
    if (this.#arrives() && this.#fields[Field.hasResult] === 1) return this.#fields[Field.result]!;
    this.#leave(State.unwound);
    return 0;
  }

  /** If it must wait, the kernel's thread rewinds the process into this call. */
  #grow(pages: number): number {
    this.#arrives();
    const result = this.#call(GROW, pages);
    if (result === MUST_WAIT) this.#leave(State.unwound);
    return result;
  }

  /** No stack can be unwound in an immediate call: the thread waits while the kernel makes it. */
  #call(call: number, a = 0, b = 0, c = 0, d = 0): number {
    const fields = this.#fields;
    fields[Field.call] = call;
    fields[Field.arguments] = a;
    fields[Field.arguments + 1] = b;
    fields[Field.arguments + 2] = c;
    fields[Field.arguments + 3] = d;
    this.#mailbox.yieldToKernel(State.calling);
    this.#obey();
    this.#followGrowth();
    return fields[Field.result]!;
  }

  /** Programs read the clock in their inner loops. A call that is wrong gets its error from the kernel. */
  #readClock(call: number, clock: number, _precision: bigint, pointer: number): number {
    const { view } = this.#current!;
    const address = pointer >>> 0;
    const isLogged = Number.isNaN(this.#fields[Field.clockOffsetMs]);
    if (isLogged || !isClock(clock) || address + 8 > view.byteLength)
      return this.#call(call, clock, 0, pointer);
    this.#awaitPages(address, 8);
    setNanos(view, address, readClock(this, clock));
    return 0;
  }

  realtimeMs(): number {
    return performance.timeOrigin + performance.now();
  }

  monotonicMs(): number {
    return (
      performance.timeOrigin - this.data.timeOrigin + performance.now() + this.#fields[Field.clockOffsetMs]!
    );
  }

  cpuMs(): number {
    return this.#fields[Field.processCpuMs]! + threadCpuMs() - this.#fields[Field.threadCpuMs]!;
  }
}

new Vcpu(workerData as ThreadData).serve();
