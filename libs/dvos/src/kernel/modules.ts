import { type ModuleMeta, readMeta } from '../loader/meta.js';
import { withSharedMemory } from '../loader/shared-memory.js';
import type { Beginning } from './machines.js';

/** An instrumented program, compiled, with what the kernel must know of it. */
export interface CompiledModule {
  /** SHA-256 of the program before instrumentation, hex: its name everywhere. */
  readonly hash: string;
  readonly module: WebAssembly.Module;
  readonly meta: ModuleMeta;
  /** The instrumented bytes, for containers that do not have it yet. */
  readonly bytes: Uint8Array;
  /** Blocks of the memory that are not zero after instantiation; found when a process is first restored. */
  dataBlocks: readonly number[] | null;
  /** What a machine is made to be again for another process; found when there is one to be used again. */
  beginning: Beginning | null;
  /** See `sharedModuleOf`. */
  shared?: WebAssembly.Module;
}

/** The program for processes with shared memory; compiled when the first one needs it. */
export function sharedModuleOf(module: CompiledModule): WebAssembly.Module {
  module.shared ??= new WebAssembly.Module(withSharedMemory(module.bytes));
  return module.shared;
}

/** An estimate: its bytes, the engine's copy of them, and machine code for the functions that are called. */
const codeBytesOf = ({ bytes }: CompiledModule): number => 4 * bytes.length;

/** Instrumented bytes kept at most while no process runs them. V8's code for them is some times as large. */
const IDLE_BYTES_MOST = 32 * 1024 * 1024;

/**
 * The compiled programs of a container by hash. Processes of the same program share one (and V8's optimised code);
 * those that no process uses are forgotten, the longest unused first, when they exceed IDLE_BYTES_MOST.
 */
export class Modules {
  readonly #compiled = new Map<string, { module: CompiledModule; users: number }>();
  readonly #underWay = new Map<string, Promise<CompiledModule>>();
  /** Of the programs that processes run. */
  codeBytes = 0;
  onForgotten: ((module: CompiledModule) => void) | null = null;

  has(hash: string): boolean {
    return this.#compiled.has(hash) || this.#underWay.has(hash);
  }

  /** The module if it is here, counted as used just now. */
  get(hash: string): CompiledModule | undefined {
    const entry = this.#compiled.get(hash);
    if (entry === undefined) return undefined;
    this.#compiled.delete(hash);
    this.#compiled.set(hash, entry);
    return entry.module;
  }

  /** Compiles off the thread. @throws DrvsError when `bytes` are not an instrumented module. */
  async add(hash: string, bytes: Uint8Array): Promise<CompiledModule> {
    const known = this.get(hash);
    if (known) return known;
    let compiling = this.#underWay.get(hash);
    if (compiling === undefined) {
      compiling = this.#compile(hash, bytes);
      this.#underWay.set(hash, compiling);
    }
    return compiling;
  }

  retain(module: CompiledModule): void {
    const entry = this.#compiled.get(module.hash);
    if (!entry?.users) this.codeBytes += codeBytesOf(module);
    if (entry) entry.users++;
    else this.#compiled.set(module.hash, { module, users: 1 });
  }

  release(module: CompiledModule): void {
    const entry = this.#compiled.get(module.hash);
    if (entry && --entry.users === 0) this.codeBytes -= codeBytesOf(module);
    this.#forgetIdle();
  }

  async #compile(hash: string, bytes: Uint8Array): Promise<CompiledModule> {
    try {
      const meta = readMeta(bytes);
      const module: CompiledModule = {
        hash,
        meta,
        bytes,
        dataBlocks: null,
        beginning: null,
        module: await WebAssembly.compile(bytes as Uint8Array<ArrayBuffer>),
      };
      this.#compiled.set(hash, { module, users: 0 });
      this.#forgetIdle();
      return module;
    } finally {
      this.#underWay.delete(hash);
    }
  }

  #forgetIdle(): void {
    let idle = 0;
    for (const { module, users } of this.#compiled.values()) if (users === 0) idle += module.bytes.length;
    for (const [hash, { module, users }] of this.#compiled) {
      if (idle <= IDLE_BYTES_MOST) return;
      if (users > 0) continue;
      this.#compiled.delete(hash);
      this.onForgotten?.(module);
      idle -= module.bytes.length;
    }
  }
}
