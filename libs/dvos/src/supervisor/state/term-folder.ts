/**
 * The state folder during one term. The previous primary may still run, and may stall for any time between two system calls,
 * so a check before a write is not enough (docs/internals/linux.md, "One primary"):
 *
 * 1. An access succeeds only if no later term has been claimed after it. A successor therefore reads every acknowledged write.
 * 2. Files are created, replaced and removed by renames through the term's draft folder, which a successor deletes.
 * 3. A successor replaces the journals with copies, so a late append goes to a file that has no name.
 */
import { mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { replaceFile } from '../../processes/state-files.js';
import type { StateFolder } from '../../processes/state-folder.js';
import { isOutOfSpace } from '../files/file-errors.js';
import type { Claim } from '../slice/protocol.js';
import { successorOf } from './claims.js';

const DRAFT_FOLDER = /^drafts\.(\d+)$/;

export class TermFolder implements StateFolder {
  readonly path: string;
  readonly term = this;
  #hasDraftFolder = false;

  constructor(
    private readonly pool: StateFolder,
    private readonly claim: Claim,
    /** Called when a later term is found. @returns the error for the access that found it */
    private readonly superseded: (successor: Claim) => Error,
  ) {
    this.path = pool.path;
  }

  guard<T>(work: () => Promise<T>): Promise<T> {
    return this.pool.guard(() => work().finally(() => this.requireLatest()));
  }

  async requireLatest(): Promise<void> {
    const successor = await successorOf(this.pool, this.claim);
    if (successor !== null) throw this.superseded(successor);
  }

  async draftFolder(): Promise<string> {
    const folder = join(this.path, `drafts.${this.claim.term}`);
    if (!this.#hasDraftFolder) await mkdir(folder, { recursive: true, mode: 0o700 });
    this.#hasDraftFolder = true;
    // A successor may have listed the state folder before the draft folder existed.
    await this.requireLatest();
    return folder;
  }

  /** Call it after the claim and before any read. @param isHandedOver the previous primary has stored its tables and stopped */
  takeOver(isHandedOver: boolean): Promise<void> {
    return this.guard(async () => {
      // The listing also makes an NFS client drop the names that it has cached for this folder.
      for (const name of await readdir(this.path)) {
        // The previous primary may add one more draft during the removal.
        if (Number(DRAFT_FOLDER.exec(name)?.[1]) < this.claim.term)
          await rm(join(this.path, name), { recursive: true, force: true, maxRetries: 2 });
      }
      // Created now, because removing a file needs it even when the pool has filled.
      await this.draftFolder().catch(unlessFull);
      if (!isHandedOver) await this.#copyJournals().catch(unlessFull);
    });
  }

  async #copyJournals(): Promise<void> {
    for (const name of await readdir(this.path)) {
      const path = join(this.path, name);
      if (name.endsWith('.jsonl')) await replaceFile(this, path, await readFile(path));
    }
  }
}

/** A primary must start on a full pool, so that files can be deleted. Its first write to a journal replaces that anyway. */
function unlessFull(error: unknown): void {
  if (!isOutOfSpace(error)) throw error;
}
