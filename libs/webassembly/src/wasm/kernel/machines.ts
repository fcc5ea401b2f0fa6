import { MAX_PAGES, withGuestMemory } from '../../loader/shared-memory.js';
import { collectGarbage } from './collect-garbage.js';
import { applyPart, memoryParts } from './machine-state.js';
import { type CompiledModule, sharedModuleOf } from './modules.js';

/** Machines that wait for another process have so much memory together: it fits beside the DVOS in its part of the node's. */
const MAX_IDLE_BYTES = 16 * 1024 * 1024;
/** To clean a larger one takes longer than to make one, of which only the pages that are used are ever made. */
const MAX_KEPT_BYTES = 2 * 1024 * 1024;
/** So much memory of machines that are gone may wait for the collector. */
const MAX_DROPPED_BYTES = 16 * 1024 * 1024;

/** What instantiation gives a machine: its globals, and the memory that is not zero. */
export interface Beginning {
  readonly globals: readonly (number | bigint)[];
  readonly parts: readonly Uint8Array[];
}

/**
 * Makes the machines (WebAssembly instances) of processes, and keeps those of processes that have ended for the next ones of
 * the same program. A new memory costs a page fault for each page that is written, a used one a copy: for programs that are
 * started again and again, and for fork, that is most of the time.
 */
export class Machines {
  /** By module, the longest unused first. */
  readonly #idle = new Map<CompiledModule, WebAssembly.Exports[]>();
  #idleBytes = 0;
  #droppedBytes = 0;

  constructor(private readonly imports: WebAssembly.Imports) {}

  /** One as it is at the beginning of the program. @throws when V8 has no address space for another memory */
  make(module: CompiledModule): WebAssembly.Exports {
    const { initialPages } = module.meta.memory;
    const used =
      module.beginning === null ? undefined : this.#take(module, (pages) => pages === initialPages);
    if (used !== undefined) {
      restore(module, used);
      return used;
    }
    const { exports } = new WebAssembly.Instance(module.module, this.imports);
    // There are used ones already: from the next time on they will do.
    if (module.beginning === null && this.#idle.has(module)) module.beginning = beginningOf(module, exports);
    return exports;
  }

  /** One whose memory is all zero, and can be seen by vCPU threads. @throws as `make` */
  makeShared(module: CompiledModule, pages: number): WebAssembly.Exports {
    const maximum = module.meta.memory.maximumPages ?? MAX_PAGES;
    const memory = new WebAssembly.Memory({ initial: pages, maximum, shared: true });
    return new WebAssembly.Instance(sharedModuleOf(module), withGuestMemory(this.imports, memory)).exports;
  }

  /** Another machine over the memory of a process, which marks its writes in `cards`. */
  makeMarking(
    build: WebAssembly.Module,
    memory: WebAssembly.Memory,
    cards: WebAssembly.Memory,
  ): WebAssembly.Exports {
    return new WebAssembly.Instance(build, withGuestMemory(this.imports, memory, cards)).exports;
  }

  /** V8 does not count shared memories, so they are no reason for it to collect garbage: so many bytes are garbage now. */
  dropped(bytes: number): void {
    const isDue = this.#droppedBytes > MAX_DROPPED_BYTES;
    this.#droppedBytes += bytes;
    if (isDue || this.#droppedBytes <= MAX_DROPPED_BYTES) return;
    setImmediate(() => {
      this.#droppedBytes = 0;
      collectGarbage();
    });
  }

  /** One of at most so many pages with something in it, which the caller overwrites as a whole; null: there is none. */
  reuse(module: CompiledModule, maxPages: number): WebAssembly.Exports | null {
    return this.#take(module, (pages) => pages <= maxPages) ?? null;
  }

  /** The process has ended, and its machine is idle. */
  keep(module: CompiledModule, exports: WebAssembly.Exports): void {
    const bytes = sizeOf(module, exports);
    // A program that has dropped its passive data would miss it.
    if (module.meta.hasPassiveData !== false || bytes > MAX_KEPT_BYTES) return;
    const others = this.#idle.get(module) ?? [];
    this.#idle.delete(module);
    this.#idle.set(module, others);
    others.push(exports);
    this.#idleBytes += bytes;
    for (const [longest, machines] of this.#idle) {
      while (this.#idleBytes > MAX_IDLE_BYTES && machines.length > 0) {
        this.#idleBytes -= sizeOf(longest, machines.shift()!);
      }
      if (this.#idleBytes <= MAX_IDLE_BYTES) return;
      this.#idle.delete(longest);
    }
  }

  /** Its machines would keep the program's code alive. */
  forget(module: CompiledModule): void {
    for (const exports of this.#idle.get(module) ?? []) this.#idleBytes -= sizeOf(module, exports);
    this.#idle.delete(module);
  }

  #take(module: CompiledModule, fits: (pages: number) => boolean): WebAssembly.Exports | undefined {
    const machines = this.#idle.get(module);
    const at = machines?.findLastIndex((exports) => fits(bytesOf(exports).length / 65_536)) ?? -1;
    if (at < 0) return undefined;
    const [found] = machines!.splice(at, 1);
    this.#idleBytes -= sizeOf(module, found!);
    return found;
  }
}

const bytesOf = (exports: WebAssembly.Exports): Uint8Array =>
  new Uint8Array((exports.memory as WebAssembly.Memory).buffer);

const sizeOf = ({ meta }: CompiledModule, exports: WebAssembly.Exports): number =>
  bytesOf(exports).length + meta.instanceBytes;

const globalOf = (exports: WebAssembly.Exports, name: string) =>
  exports[name] as unknown as WebAssembly.Global;

function beginningOf({ meta }: CompiledModule, exports: WebAssembly.Exports): Beginning {
  return {
    globals: meta.globals.map(({ export: name }) => globalOf(exports, name).value as number | bigint),
    parts: Array.from(memoryParts(bytesOf(exports)), (part) => part.slice()),
  };
}

function restore({ meta, beginning }: CompiledModule, exports: WebAssembly.Exports): void {
  const bytes = bytesOf(exports);
  bytes.fill(0);
  for (const part of beginning!.parts) applyPart(bytes, part);
  meta.globals.forEach(({ export: name }, index) => {
    globalOf(exports, name).value = beginning!.globals[index]!;
  });
}
