import { DrvsError } from '@drvs/contracts';
import { DEFAULT_TERMS } from '../../abi/process-terms.js';
import type { MemoryLedger } from '../../wasm/kernel/memory-ledger.js';
import type { CompiledModule, Modules } from '../../wasm/kernel/modules.js';
import type { Deposit, Progress } from './call-ledger.js';
import { ChunkList } from './log-window.js';
import { type ChangedPiece, MemoryCopy } from './memory-copy.js';
import type { Params } from './protocol.js';

/** What a process needs beside its linear memory, for most programs (wasm/kernel/footprint.ts). */
const OVERHEAD_BYTES = 128 * 1024;

interface Received extends Progress {
  /** By this node's clock. */
  readonly atMs: number;
}

interface Backup {
  readonly stream: string;
  readonly epoch: number;
  module: CompiledModule;
  memory: MemoryCopy;
  /** Null until the first checkpoint is whole. */
  checkpoint: (Received & { readonly record: Uint8Array }) | null;
  /** Of the checkpoint that is arriving. */
  staged: (ChangedPiece & { readonly bytes: Uint8Array })[];
  readonly chunks: ChunkList<Received & { readonly entries: Uint8Array }>;
  /** What the process would need to run here, and all that is reserved for the backup. */
  processBytes: number;
  reservedBytes: number;
}

/** All that a recovery needs. The progress is that at the end of the log, with the clock as it would be now. */
export interface Recoverable extends Progress {
  readonly record: Uint8Array;
  readonly parts: Iterable<Uint8Array>;
  readonly log: readonly Uint8Array[];
}

/**
 * The backups that a node holds for processes on other nodes. Each reserves the guest memory that its process would need here,
 * so a recovery finds room. A backup changes only by whole checkpoints, and stays until its successor is whole.
 */
export class BackupStore {
  readonly #expected = new Set<number>();
  readonly #whole = new Map<number, Backup>();
  readonly #arriving = new Map<number, Backup>();

  constructor(
    private readonly memory: MemoryLedger,
    private readonly modules: Modules,
  ) {}

  endpoints(): number[] {
    return [...this.#expected];
  }

  expect(endpoint: number): void {
    this.#expected.add(endpoint);
  }

  open({ endpoint, stream, epoch, programHash, memoryBytes }: Params<'replication.open'>): void {
    const known = [this.#whole.get(endpoint), this.#arriving.get(endpoint)];
    if (!this.#expected.has(endpoint) || known.some((backup) => (backup?.epoch ?? 0) > epoch))
      throw new DrvsError('StateConflict', 'the process runs on another node by now');
    this.#remove(this.#arriving, endpoint);
    const module = this.#moduleOf(programHash);
    const backup: Backup = {
      stream,
      epoch,
      module,
      memory: new MemoryCopy(),
      checkpoint: null,
      staged: [],
      chunks: new ChunkList(),
      processBytes: memoryBytes + OVERHEAD_BYTES,
      reservedBytes: 0,
    };
    this.#reserve(backup, backup.processBytes);
    this.modules.retain(module);
    this.#arriving.set(endpoint, backup);
  }

  chunk({ endpoint, stream, number, ...progress }: Params<'replication.chunk'>, entries: Uint8Array): void {
    const backup = this.#find(endpoint, stream);
    // A replay grows as the process has.
    const grownBytes = Math.max(0, progress.memoryBytes + OVERHEAD_BYTES - backup.processBytes);
    this.#reserve(backup, entries.length + grownBytes);
    backup.processBytes += grownBytes;
    backup.chunks.add(number, { ...progress, atMs: performance.now(), entries: new Uint8Array(entries) });
  }

  piece({ endpoint, stream, ...changed }: Params<'replication.piece'>, bytes: Uint8Array): void {
    const backup = this.#find(endpoint, stream);
    if (backup.checkpoint === null) backup.memory.write(changed, bytes);
    else {
      this.#reserve(backup, bytes.length);
      backup.staged.push({ ...changed, bytes: new Uint8Array(bytes) });
    }
  }

  checkpoint(params: Params<'replication.checkpoint'>, record: Uint8Array): void {
    const { endpoint, stream, programHash, memoryBytes, next, isFull, sequence, monotonicMs, cpuMs } = params;
    const backup = this.#find(endpoint, stream);
    const module = this.#moduleOf(programHash);
    const processBytes = Math.max(
      isFull ? 0 : backup.processBytes,
      memoryBytes + OVERHEAD_BYTES + record.length,
    );
    const stagedBytes = backup.staged.reduce((sum, { bytes }) => sum + bytes.length, 0);
    this.#reserve(backup, processBytes - backup.processBytes - stagedBytes);
    backup.processBytes = processBytes;
    this.modules.retain(module);
    this.modules.release(backup.module);
    backup.module = module;
    if (isFull && backup.checkpoint !== null) backup.memory = new MemoryCopy();
    for (const staged of backup.staged.splice(0)) backup.memory.write(staged, staged.bytes);
    for (const { entries } of backup.chunks.trim(next)) this.#reserve(backup, -entries.length);
    const atMs = performance.now();
    backup.checkpoint = { record: new Uint8Array(record), sequence, monotonicMs, cpuMs, memoryBytes, atMs };
    if (this.#arriving.get(endpoint) !== backup) return;
    this.#arriving.delete(endpoint);
    this.#remove(this.#whole, endpoint);
    this.#whole.set(endpoint, backup);
  }

  /** Gives the backup to `restore`, which may use its memory. Nothing more is taken for it. @throws DrvsError NotFound */
  recover<T>(endpoint: number, deposit: Deposit | undefined, restore: (backup: Recoverable) => T): T {
    const backup = this.#whole.get(endpoint);
    if (backup === undefined) throw new DrvsError('NotFound', 'its backup is gone');
    const { checkpoint, memory, module } = backup;
    if (deposit?.chunk.stream === backup.stream && !backup.chunks.has(deposit.chunk.number)) {
      const { chunk, entries } = deposit;
      // Its time by this node's clock follows from the latest news that the backup has had.
      const latest = backup.chunks.replayable().at(-1) ?? checkpoint!;
      const atMs = Math.min(performance.now(), latest.atMs + chunk.monotonicMs - latest.monotonicMs);
      backup.chunks.add(chunk.number, { ...chunk, atMs, entries });
    }
    const chunks = backup.chunks.replayable();
    const { sequence, monotonicMs, cpuMs, memoryBytes, atMs } = chunks.at(-1) ?? checkpoint!;
    this.modules.retain(module);
    this.drop(endpoint);
    try {
      return restore({
        record: checkpoint!.record,
        parts: memory.drain(),
        log: chunks.map(({ entries }) => entries),
        sequence,
        monotonicMs: monotonicMs + performance.now() - atMs,
        cpuMs,
        memoryBytes,
      });
    } finally {
      this.modules.release(module);
    }
  }

  drop(endpoint: number): void {
    this.#expected.delete(endpoint);
    this.#remove(this.#whole, endpoint);
    this.#remove(this.#arriving, endpoint);
  }

  #find(endpoint: number, stream: string): Backup {
    const backup = [this.#whole.get(endpoint), this.#arriving.get(endpoint)].find(
      (each) => each?.stream === stream,
    );
    if (backup === undefined) throw new DrvsError('StateConflict', 'its backup is gone');
    return backup;
  }

  #moduleOf(hash: string): CompiledModule {
    const module = this.modules.get(hash);
    if (module === undefined)
      throw new DrvsError('StateConflict', 'the node of its backup lacks the program');
    return module;
  }

  #reserve(backup: Backup, bytes: number): void {
    if (bytes <= 0) this.memory.release(-bytes);
    else if (!this.memory.reserve(bytes)) throw this.memory.refusal('its backup', bytes, DEFAULT_TERMS);
    backup.reservedBytes += bytes;
  }

  #remove(backups: Map<number, Backup>, endpoint: number): void {
    const backup = backups.get(endpoint);
    if (backup === undefined) return;
    backups.delete(endpoint);
    this.memory.release(backup.reservedBytes);
    this.modules.release(backup.module);
  }
}
