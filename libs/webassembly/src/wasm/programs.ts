import { randomUUID } from 'node:crypto';
import { mkdir, readdir, readFile, rename, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { DrvsError, msg } from '@drvs/contracts';
import type { Instrument } from '@drvs/dvos/driver';
import { LOADER_VERSION } from '../loader/meta.js';
import { collectGarbage } from './kernel/collect-garbage.js';
import type { LoadingMemory } from './kernel/modules.js';

/** Instrumented programs kept on disk; the longest unused go first. */
const MAX_DISK_BYTES = 512 * 1024 * 1024;
/** Programs that are being instrumented fit in the DVOS's own part of a slice up to this, in all. */
const UNCHARGED_BYTES = 8 * 1024 * 1024;
/** The program, the request that carries it, and the response. */
const COPIES = 3;

/** A program, or a function that reads it when it is needed. */
type Source = Uint8Array | (() => Uint8Array) | null;

/**
 * The instrumented programs of a DRVM, by the SHA-256 of the program. Instrumenting takes seconds, so the results are
 * kept in the data folder, under the loader's version; each is made once even when many ask at a time.
 */
export class Programs {
  readonly #folder: string;
  readonly #underWay = new Map<string, Promise<Uint8Array>>();
  readonly #instrumenting = new Set<Promise<unknown>>();
  #heldBytes = 0;

  constructor(
    dataFolder: string,
    private readonly instrument: Instrument,
    private readonly memory?: LoadingMemory,
  ) {
    this.#folder = join(dataFolder, 'modules', LOADER_VERSION);
  }

  async open(): Promise<void> {
    await mkdir(this.#folder, { recursive: true });
    for (const name of await readdir(this.#folder)) {
      // A write that a crash cut short.
      if (!name.endsWith('.wasm')) await rm(join(this.#folder, name), { force: true });
    }
  }

  /** The instrumented program. `program` is asked for only when it has not been instrumented before. */
  instrumented(hash: string, program: Source): Promise<Uint8Array> {
    return this.#underWay.getOrInsertComputed(hash, () =>
      this.#make(hash, program).finally(() => this.#underWay.delete(hash)),
    );
  }

  /** The instrumented form of a program that was made elsewhere. */
  async keep(hash: string, instrumented: Uint8Array): Promise<void> {
    await this.#write(hash, instrumented);
  }

  async #make(hash: string, program: Source): Promise<Uint8Array> {
    const path = join(this.#folder, `${hash}.wasm`);
    try {
      const bytes = await readFile(path);
      const now = new Date();
      await utimes(path, now, now);
      return bytes;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
    if (program === null) {
      throw new DrvsError(
        'NotFound',
        msg`the instrumented program ${hash.slice(0, 12)} is no longer cached`,
        {
          hint: 'Start the program again from its file.',
        },
      );
    }
    const bytes = await this.#instrumentInTurn(hash, typeof program === 'function' ? program : () => program);
    await this.#write(hash, bytes);
    return bytes;
  }

  async #instrumentInTurn(hash: string, read: () => Uint8Array): Promise<Uint8Array> {
    for (;;) {
      const run = this.#tryInstrument(hash, read());
      if (run !== null) return run;
      collectGarbage();
      await Promise.allSettled(this.#instrumenting);
    }
  }

  /** @returns null when it has to wait for the memory that other programs hold while they are instrumented */
  #tryInstrument(hash: string, program: Uint8Array): Promise<Uint8Array> | null {
    const { length } = program;
    const bytes = COPIES * Math.min(length, this.#heldBytes + length - UNCHARGED_BYTES);
    if (this.#heldBytes > 0 && this.memory && bytes > this.memory.freeBytes) return null;
    const reservation = this.memory?.borrow("loading the program on the DRVM's primary node", bytes);
    // Hashing the file has left a copy of it.
    if (bytes > 0) collectGarbage();
    this.#heldBytes += length;
    const run = this.instrument(hash, program).finally(() => {
      this.#instrumenting.delete(run);
      this.#heldBytes -= length;
      reservation?.[Symbol.dispose]();
      if (bytes > 0) setImmediate(collectGarbage);
    });
    this.#instrumenting.add(run);
    return run;
  }

  async #write(hash: string, bytes: Uint8Array): Promise<void> {
    // A container that became the primary by a switchover has never opened the folder.
    await mkdir(this.#folder, { recursive: true });
    // A replica may be sent a program twice at once: by the batches, and by a copy or a switchover.
    const half = join(this.#folder, `${hash}.${randomUUID()}.half`);
    await writeFile(half, bytes);
    await rename(half, join(this.#folder, `${hash}.wasm`));
    await this.#prune();
  }

  async #prune(): Promise<void> {
    const files: { path: string; size: number; mtimeMs: number }[] = [];
    for (const name of await readdir(this.#folder)) {
      // One that is being written counts when it is whole.
      if (!name.endsWith('.wasm')) continue;
      const path = join(this.#folder, name);
      const found = await stat(path).catch(() => null);
      if (found !== null) files.push({ path, size: found.size, mtimeMs: found.mtimeMs });
    }
    let total = files.reduce((sum, { size }) => sum + size, 0);
    for (const { path, size } of files.sort((a, b) => a.mtimeMs - b.mtimeMs)) {
      if (total <= MAX_DISK_BYTES) return;
      await rm(path, { force: true });
      total -= size;
    }
  }
}
