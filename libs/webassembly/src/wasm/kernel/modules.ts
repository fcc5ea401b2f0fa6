import { setImmediate as nextTurn } from 'node:timers/promises';
import { decompress, decompressSync } from '../../loader/compression.js';
import { compileRestricted, limitCompilerThreads } from '../../loader/engine.js';
import { type ModuleMeta, readMeta } from '../../loader/meta.js';
import { withImportedMemory, withSharedMemory } from '../../loader/shared-memory.js';
import { withWriteMarks } from '../../loader/write-marks.js';
import { collectGarbage } from './collect-garbage.js';
import { type CompilePlan, planCompilation } from './compile-plan.js';
import type { Beginning } from './machines.js';

/** An instrumented program, compiled, with what the kernel must know of it. */
export interface CompiledModule {
  /** SHA-256 of the program before instrumentation, hex: its name everywhere. */
  readonly hash: string;
  readonly module: WebAssembly.Module;
  readonly meta: ModuleMeta;
  /** The instrumented bytes as they are stored: compressed if `meta` says so. */
  readonly bytes: Uint8Array;
  /** Blocks of the memory that are not zero after instantiation; found when a process is first restored. */
  dataBlocks: readonly number[] | null;
  /** What a machine is made to be again for another process; found when there is one to be used again. */
  beginning: Beginning | null;
  readonly plan: CompilePlan;
  /** Memory that is charged for it while processes run it. */
  codeBytes: number;
  /** @throws RangeError when there is no room for a second copy of the code */
  compileShared(): WebAssembly.Module;
  /** See `sharedModuleOf`. */
  shared?: WebAssembly.Module;
  /** For processes whose writes are tracked. The first call begins to compile it. */
  markingBuild(isShared: boolean): MarkingBuild;
}

export interface MarkingBuild {
  /** Null until it is compiled. */
  module: WebAssembly.Module | null;
  /** Null: it cannot be had now. */
  readonly ready: Promise<WebAssembly.Module | null>;
}

/** The program for processes with shared memory; compiled when the first one needs it. */
export function sharedModuleOf(module: CompiledModule): WebAssembly.Module {
  module.shared ??= module.compileShared();
  return module.shared;
}

/** Whether a thread can compile a variant of it without a plan or a reservation of its own. */
export const isCheapToCompile = ({ meta, plan }: CompiledModule): boolean =>
  meta.compressed === undefined && plan.baselineOnly.length === 0 && plan.loadingBytes <= UNCHARGED_BYTES;

/** Code that is idle or being loaded fits in the DVOS's own part of a slice up to this; more needs free guest memory. */
const UNCHARGED_BYTES = 32 * 1024 * 1024;
/** A marking build that could not be compiled is not tried again for so long. */
const MARKING_RETRY_MS = 10_000;
const MAX_IDLE_BYTES = 1024 * 1024 * 1024;

/** The guests' memory, as the ledger offers it to the loading of programs. */
export interface LoadingMemory {
  readonly freeBytes: number;
  /** @throws DrvsError when there is no room */
  borrow(what: string, bytes: number): Disposable;
}

/**
 * The compiled programs of a container by hash. Processes of the same program share one (and V8's optimised code);
 * those that no process uses are forgotten, the longest unused first, when guests need their memory.
 */
export class Modules {
  readonly #compiled = new Map<string, { module: CompiledModule; users: number }>();
  readonly #underWay = new Map<string, Promise<CompiledModule>>();
  /** Of the programs that processes run. */
  codeBytes = 0;
  #idleBytes = 0;
  memory: LoadingMemory | null = null;
  onForgotten: ((module: CompiledModule) => void) | null = null;

  constructor() {
    limitCompilerThreads();
  }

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

  /** @throws DrvsError when `bytes` are not an instrumented module, or there is no memory to compile them. */
  async add(hash: string, bytes: Uint8Array): Promise<CompiledModule> {
    const known = this.get(hash);
    if (known) return known;
    return this.#underWay.getOrInsertComputed(hash, () =>
      this.#compile(hash, bytes).finally(() => this.#underWay.delete(hash)),
    );
  }

  retain(module: CompiledModule): void {
    const entry = this.#compiled.get(module.hash);
    const { codeBytes } = entry?.module ?? module;
    if (!entry?.users) this.codeBytes += codeBytes;
    if (entry === undefined) this.#compiled.set(module.hash, { module, users: 1 });
    else if (entry.users++ === 0) this.#idleBytes -= codeBytes;
  }

  release(module: CompiledModule): void {
    const entry = this.#compiled.get(module.hash);
    if (entry === undefined || --entry.users > 0) return;
    this.codeBytes -= entry.module.codeBytes;
    this.#idleBytes += entry.module.codeBytes;
    this.evictIdle();
  }

  /** Forgets idle programs until the rest fits in the memory that guests do not use. */
  evictIdle(): void {
    if (this.#idleBytes <= UNCHARGED_BYTES) return;
    if (this.#evictDownTo(UNCHARGED_BYTES + Math.min(MAX_IDLE_BYTES, this.#freeBytes))) collectGarbage();
  }

  get #freeBytes(): number {
    return this.memory?.freeBytes ?? Number.POSITIVE_INFINITY;
  }

  /** @returns whether anything was evicted */
  #evictDownTo(bytes: number): boolean {
    if (this.#idleBytes <= bytes) return false;
    for (const [hash, { module, users }] of this.#compiled) {
      if (users > 0) continue;
      this.#compiled.delete(hash);
      this.#idleBytes -= module.codeBytes;
      this.onForgotten?.(module);
      if (this.#idleBytes <= bytes) break;
    }
    return true;
  }

  async #compile(hash: string, bytes: Uint8Array): Promise<CompiledModule> {
    const meta = readMeta(bytes);
    const plan = planCompilation(meta.cost, this.#freeBytes);
    const marking = new Map<boolean, MarkingBuild>();
    const module: CompiledModule = {
      hash,
      meta,
      bytes,
      plan,
      codeBytes: plan.runningBytes,
      dataBlocks: null,
      beginning: null,
      module: await this.#load(bytes, meta, plan),
      compileShared: () => this.#compileShared(module),
      markingBuild: (isShared) => marking.get(isShared) ?? this.#beginMarking(module, isShared, marking),
    };
    if (meta.compressed) setImmediate(collectGarbage);
    // A process may have retained an evicted copy meanwhile.
    const retained = this.get(hash);
    if (retained) return retained;
    this.#compiled.set(hash, { module, users: 0 });
    this.#idleBytes += module.codeBytes;
    this.evictIdle();
    return module;
  }

  async #load(stored: Uint8Array, meta: ModuleMeta, plan: CompilePlan): Promise<WebAssembly.Module> {
    using _ = this.memory?.borrow('compiling the program', plan.loadingBytes - UNCHARGED_BYTES);
    const bytes = await decompress(stored, meta);
    if (plan.baselineOnly.length > 0) return compileRestricted(bytes, plan.baselineOnly);
    return await WebAssembly.compile(bytes as Uint8Array<ArrayBuffer>);
  }

  #beginMarking(module: CompiledModule, isShared: boolean, builds: Map<boolean, MarkingBuild>): MarkingBuild {
    const build: MarkingBuild = {
      module: null,
      ready: this.#compileMarking(module, isShared).then(
        (compiled) => {
          build.module = compiled;
          return compiled;
        },
        (error: unknown) => {
          console.error(`the writes of program ${module.hash} cannot be tracked: ${String(error)}`);
          setTimeout(() => builds.delete(isShared), MARKING_RETRY_MS).unref();
          return null;
        },
      ),
    };
    builds.set(isShared, build);
    return build;
  }

  async #compileMarking(module: CompiledModule, isShared: boolean): Promise<WebAssembly.Module> {
    const { meta, plan } = module;
    const isCheap = isCheapToCompile(module);
    using _ = isCheap ? null : this.memory?.borrow('tracking writes', 2 * plan.loadingBytes);
    const rewriting = withWriteMarks(withImportedMemory(await decompress(module.bytes, meta), isShared));
    let step = rewriting.next();
    for (; !step.done; step = rewriting.next()) await nextTurn();
    const compiled =
      plan.baselineOnly.length > 0
        ? compileRestricted(step.value, plan.baselineOnly)
        : await WebAssembly.compile(step.value as Uint8Array<ArrayBuffer>);
    if (!isCheap) this.#chargeCopy(module);
    return compiled;
  }

  /** Another build of a large program stays in memory. */
  #chargeCopy({ hash, plan }: CompiledModule): void {
    setImmediate(collectGarbage);
    const entry = this.#compiled.get(hash);
    if (entry === undefined) return;
    entry.module.codeBytes += plan.runningBytes;
    if (entry.users > 0) this.codeBytes += plan.runningBytes;
    else this.#idleBytes += plan.runningBytes;
  }

  /** Called for a running process, so `module` is retained. */
  #compileShared(module: CompiledModule): WebAssembly.Module {
    const { bytes, meta, plan } = module;
    if (isCheapToCompile(module)) return new WebAssembly.Module(withSharedMemory(bytes));
    // Threads are an optimization: they must not take the memory that the program may need for its data.
    if (2 * plan.loadingBytes > this.#freeBytes)
      throw new RangeError('no room for a second copy of the code');
    using _ = this.memory?.borrow('compiling the program', plan.loadingBytes);
    const shared = compileRestricted(withSharedMemory(decompressSync(bytes, meta)), plan.baselineOnly);
    this.#chargeCopy(module);
    return shared;
  }
}
