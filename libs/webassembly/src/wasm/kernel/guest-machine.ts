import { PAGE_BYTES } from '../../loader/shared-memory.js';
import { MarkingBytes, MarkingView } from './card-table.js';
import { type Controls, controlsOf, enterGuest, type GuestExports } from './guest-exports.js';
import {
  applyPart,
  BLOCK_BYTES,
  COPY_BYTES_FREE,
  captureGlobals,
  copyBlocks,
  type GlobalValues,
  memoryParts,
  nonZeroBlocks,
  restoreGlobals,
} from './machine-state.js';
import type { Machines } from './machines.js';
import { type MemoryLedger } from './memory-ledger.js';
import type { CompiledModule } from './modules.js';
import type { Processor } from './processor.js';
import { STACK_HEADER } from './stack-slot.js';
import type { WriteTracker } from './write-tracker.js';

export interface MachineHost {
  readonly processor: Processor;
  readonly machines: Machines;
  /** The container's budget for guests. */
  readonly memory: MemoryLedger;
}

interface MachineState {
  readonly globals: GlobalValues;
  readonly memoryPages: number;
}

export const NO_BYTES = new Uint8Array(0);
const NO_VIEW = new DataView(NO_BYTES.buffer);
const INITIAL_FUEL_PER_MS = 200_000;
/** Fuel that lasts this many times longer than expected indicates a stalled host, not slower code. */
const STALL = 2;
const MIN_FUEL = 1_000;
const MAX_FUEL = 0x7fff_ffff;

/**
 * The WebAssembly side of a process: its instance ("machine"), linear memory, unwound stack and fuel. The instance is
 * created on demand, and can be evicted between turns. A base class, so that system calls reach the memory directly.
 */
export abstract class GuestMachine {
  abstract readonly host: MachineHost;
  memoryBytes: number;
  /** Its memory is visible to vCPU threads. */
  isShared = false;
  /** Set while its writes are tracked. */
  tracker: WriteTracker | null = null;
  /** It has started, and its stack is in `savedStack`. */
  isSuspended = false;
  isRewinding = false;
  isUnwinding = false;
  savedStack: Uint8Array = NO_BYTES;
  savedStackBytes = 0;
  /** Time run since the last `refuel`, without the current turn. */
  fuelMs = 0;
  #fuelPerMs = INITIAL_FUEL_PER_MS;
  #fuelGiven = 0;
  #exports: GuestExports | null = null;
  #controls: Controls | null = null;
  /** The instance was another process's, and still has that one's state. */
  #isUsed = false;
  #evicted: (MachineState & { parts: Uint8Array[] }) | null = null;
  #bytes!: Uint8Array;
  /** The same memory for system calls, whose writes are tracked. */
  #callBytes!: Uint8Array;
  #view!: DataView;

  constructor(public module: CompiledModule) {
    this.memoryBytes = module.meta.memory.initialPages * PAGE_BYTES;
  }

  get isLive(): boolean {
    return this.#exports !== null;
  }

  /** Only while `isLive`. */
  get exports(): GuestExports {
    return this.#exports!;
  }

  /** For the kernel's own copies, which write tracking does not see. */
  get memory(): Uint8Array {
    return this.#bytes;
  }

  bytes(): Uint8Array {
    return this.#callBytes;
  }

  view(): DataView {
    return this.#view;
  }

  wrote(address: number, length: number): void {
    this.tracker?.cards.mark(address, length);
  }

  /** Switches, between two turns, to another instance over the same memory. */
  changeBuild(exports: WebAssembly.Exports): void {
    const state = this.captureMachine();
    this.#mount(exports);
    this.restoreMachine(state);
  }

  /** Creates the instance if there is none: about 0.1 ms. @throws when V8 has no address space for another memory */
  materialize(): void {
    if (this.#exports !== null) return;
    this.#mount(this.host.machines.make(this.module));
    if (this.#evicted === null) return;
    const { parts, ...state } = this.#evicted;
    this.#evicted = null;
    this.prepareMachine(state.memoryPages);
    this.restoreMachine(state);
    for (const part of parts) applyPart(this.#bytes, part);
  }

  #mount(exports: WebAssembly.Exports): void {
    this.#exports = exports as GuestExports;
    this.#controls = controlsOf(this.#exports);
    this.#fuelGiven = 0;
    this.refreshMemory();
  }

  /** Creates an instance with zeroed shared memory. @returns false when V8 has no address space for it */
  mountShared(memoryPages: number): boolean {
    try {
      const exports = this.host.machines.makeShared(this.module, memoryPages);
      this.tracker?.machineLost();
      this.#mount(exports);
    } catch (error) {
      if (error instanceof RangeError) return false;
      throw error;
    }
    this.isShared = true;
    return true;
  }

  /** Moves a suspended process into shared memory. @returns false when there is no room for two copies of it */
  share(): boolean {
    const state = this.captureMachine();
    const former = this.#bytes;
    const blocks = [...nonZeroBlocks(former)];
    const bytes = blocks.length * BLOCK_BYTES;
    if (bytes > COPY_BYTES_FREE) {
      // Needed only until the former memory is collected.
      if (!this.host.memory.reserve(bytes)) return false;
      this.host.memory.release(bytes);
    }
    if (!this.mountShared(state.memoryPages)) return false;
    this.restoreMachine(state);
    copyBlocks(former, this.#bytes, blocks);
    this.host.machines.dropped(bytes);
    return true;
  }

  /** Drops the instance and keeps only its state, until the next turn. */
  evict(): void {
    if (this.#exports === null) return;
    if (this.isSuspended)
      this.#evicted = {
        ...this.captureMachine(),
        parts: Array.from(memoryParts(this.#bytes), (part) => part.slice()),
      };
    this.dropMachine();
  }

  /** Without the memory's contents; see `memoryParts`. */
  captureMachine(): MachineState {
    this.materialize();
    return {
      globals: captureGlobals(this.exports, this.module.meta),
      memoryPages: this.#bytes.length / PAGE_BYTES,
    };
  }

  /** Creates an instance with zeroed memory, for `applyPart` to fill. */
  prepareMachine(memoryPages: number): void {
    this.materialize();
    // Instantiation writes the same blocks in each instance of the module.
    this.module.dataBlocks ??= [...nonZeroBlocks(this.#bytes)];
    for (const block of this.module.dataBlocks) {
      this.#bytes.fill(0, block * BLOCK_BYTES, (block + 1) * BLOCK_BYTES);
    }
    this.growTo(memoryPages);
  }

  restoreMachine({ globals, memoryPages }: MachineState): void {
    this.growTo(memoryPages);
    restoreGlobals(this.exports, this.module.meta, globals);
  }

  growTo(memoryPages: number): void {
    const pages = this.#bytes.length / PAGE_BYTES;
    if (memoryPages <= pages) return;
    this.#exports!.memory.grow(memoryPages - pages);
    this.refreshMemory();
  }

  /** Takes a used instance, if there is one, for `copyMachine` to overwrite. */
  mountUsed(maxPages: number): void {
    const used = this.host.machines.reuse(this.module, maxPages);
    if (used !== null) this.#mount(used);
    this.#isUsed = used !== null;
  }

  /** Both must be live. */
  protected copyMachine(parent: GuestMachine): void {
    const pages = parent.#bytes.length / PAGE_BYTES;
    if (this.#isUsed || this.isShared) this.growTo(pages);
    else this.prepareMachine(pages);
    for (const { export: name } of this.module.meta.globals) {
      const exports = (machine: GuestMachine) =>
        machine.#exports as unknown as Record<string, WebAssembly.Global>;
      exports(this)[name]!.value = exports(parent)[name]!.value;
    }
    // Untouched pages of a new memory cost nothing; a used memory must be overwritten in full.
    if (this.#isUsed) this.#bytes.set(parent.#bytes);
    else copyBlocks(parent.#bytes, this.#bytes, nonZeroBlocks(parent.#bytes));
    // The stack of a migrated process is a Buffer, whose `slice` would not copy.
    this.savedStack = new Uint8Array(parent.savedStack.subarray(0, parent.savedStackBytes));
    this.savedStackBytes = parent.savedStackBytes;
    this.#fuelPerMs = parent.#fuelPerMs;
    this.isSuspended = true;
  }

  protected replaceModule(module: CompiledModule): void {
    this.recycleMachine();
    this.#evicted = null;
    this.module = module;
    this.memoryBytes = module.meta.memory.initialPages * PAGE_BYTES;
    this.clearStack();
  }

  clearStack(): void {
    this.savedStack = NO_BYTES;
    this.savedStackBytes = 0;
    this.isSuspended = false;
  }

  /** Offers the instance for reuse by another process of the same program. */
  recycleMachine(): void {
    const isAtRest = !this.isUnwinding && !this.isRewinding;
    if (this.#exports !== null && isAtRest && !this.isShared && this.tracker === null)
      this.host.machines.keep(this.module, this.exports);
    this.dropMachine();
  }

  dropMachine(): void {
    if (this.isShared) this.host.machines.dropped(this.#bytes.length);
    this.isShared = false;
    this.#exports = null;
    this.tracker?.machineLost();
    this.#bytes = NO_BYTES;
    this.#callBytes = NO_BYTES;
    this.#view = NO_VIEW;
    this.#controls = null;
  }

  refreshMemory(): void {
    const { buffer } = this.#exports!.memory;
    this.#bytes = new Uint8Array(buffer);
    const cards = this.tracker?.marking ? this.tracker.cards : null;
    this.#callBytes = cards === null ? this.#bytes : new MarkingBytes(buffer, cards);
    this.#view = cards === null ? new DataView(buffer) : new MarkingView(buffer, cards);
    this.memoryBytes = buffer.byteLength;
  }

  /** Runs the program (`handler` 0) or a signal handler, from its start or from `savedStack`. @returns whether it unwound */
  activate(handler: number, signal: number): boolean {
    const guest = this.#controls!;
    if (this.isSuspended) {
      this.host.processor.stack.load(this);
      this.isSuspended = false;
      this.isRewinding = true;
      guest.asyncify_start_rewind(STACK_HEADER);
    }
    enterGuest(guest, handler, signal);
    if (!this.isUnwinding) return false;
    guest.asyncify_stop_unwind();
    this.isUnwinding = false;
    this.isSuspended = true;
    return true;
  }

  /** The guest has rewound to the import where it was suspended. */
  arrive(): void {
    this.isRewinding = false;
    this.#controls!.asyncify_stop_rewind();
  }

  /** From within an import: the stack is unwound as soon as the import returns. */
  leave(): void {
    this.isUnwinding = true;
    this.host.processor.stack.clear();
    this.#controls!.asyncify_start_unwind(STACK_HEADER);
  }

  /** Of a C program's stack in linear memory; 0 if it has none. */
  get stackPointer(): number {
    return (this.#stackPointer?.value as number | undefined) ?? 0;
  }

  set stackPointer(address: number) {
    if (this.#stackPointer !== undefined) this.#stackPointer.value = address;
  }

  get #stackPointer(): WebAssembly.Global | undefined {
    const { stackPointer } = this.module.meta;
    if (stackPointer === undefined) return undefined;
    return (this.#exports as unknown as Record<string, WebAssembly.Global>)[stackPointer];
  }

  hasHandler(index: number): boolean {
    const table = this.#exports!['drvs.table'];
    return table !== undefined && index < table.length && table.get(index) !== null;
  }

  refuel(ms: number): void {
    this.fuelMs = 0;
    this.#fuelGiven = Math.min(MAX_FUEL, Math.max(MIN_FUEL, Math.round(this.#fuelPerMs * ms)));
    this.#controls!['drvs.fuel'].value = this.#fuelGiven;
  }

  /**
   * Corrects the estimate after the fuel has lasted `ms`; faster upwards, so that one stall does not starve the process.
   * @returns the length of a stall, if there was one
   */
  measureFuel(ms: number): number {
    if (this.#fuelGiven === 0 || ms <= 0) return 0;
    const rate = this.#fuelGiven / ms;
    const expectedMs = this.#fuelGiven / this.#fuelPerMs;
    const isStall = ms > STALL * expectedMs;
    this.#fuelPerMs += (rate - this.#fuelPerMs) * (ms < expectedMs ? 0.5 : isStall ? 1 / 16 : 0.25);
    return isStall ? ms - expectedMs : 0;
  }

  get hasFuel(): boolean {
    return this.#fuelGiven !== 0;
  }
}
