/**
 * Periodic checkpoints in the pool. One counts only once the task's record names it, so storing it is atomic.
 *
 *     state/checkpoints/<id>/
 *         state, pages-*.img     as the agent made them
 *         checksums              of those files
 *         index.json             their sizes, and the task's profile
 *
 * Child processes do the copying, which can take minutes and must not hold up the task table.
 */
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CheckpointFile, DrvsError, msg, TaskProfile } from '@drvs/contracts';
import { z } from 'zod';
import { ifMissing, type StateFolder } from '../../processes/state-folder.js';
import type { PoolShell } from '../../supervisor/files/pool-shell.js';

const Index = z.object({ profile: TaskProfile, files: z.array(CheckpointFile) });
export type CheckpointIndex = z.infer<typeof Index>;

const STORE = `cd "$1" && cksum state pages-*.img > "$2/checksums" && cp state pages-*.img "$2" && cd "$2" && sync * . .. ../..`;
const DAMAGED = 3;
/** It overwrites the files that the agent has allocated. */
const LOAD = `cd "$1" || exit 1
for name in state pages-*.img; do cat "$name" 1<> "$2/$name" || exit 1; done
cd "$2" && cksum state pages-*.img | cmp -s - "$1/checksums" || exit ${DAMAGED}`;

export class StoredCheckpoints {
  readonly #path: string;

  constructor(
    private readonly state: StateFolder,
    private readonly shell: PoolShell,
  ) {
    this.#path = join(state.path, 'checkpoints');
  }

  /** Resolves when the copy is durable. */
  async store(id: string, from: string, index: CheckpointIndex): Promise<void> {
    const folder = join(this.#path, id);
    await this.state.guard(async () => {
      await mkdir(folder, { recursive: true, mode: 0o700 });
      await writeFile(join(folder, 'index.json'), JSON.stringify(index));
    });
    const { code, line: error } = await this.shell.run(STORE, from, folder);
    if (code === 0) return;
    // If the task has ended meanwhile, the primary may already have removed the checkpoints that it saw.
    await this.shell.run('rm -rf -- "$1"', folder);
    throw new DrvsError('StateConflict', msg`it cannot be written to the pool: ${error}`);
  }

  /** @throws DrvsError StorageDamaged */
  async index(id: string): Promise<CheckpointIndex> {
    const path = join(this.#path, id, 'index.json');
    const text = await this.state.guard(() => readFile(path, 'utf8').catch(ifMissing('')));
    try {
      return Index.parse(JSON.parse(text));
    } catch {
      throw new DrvsError('StorageDamaged', 'the checkpoint is missing or damaged');
    }
  }

  async load(id: string, into: string): Promise<void> {
    const { code, line: error } = await this.shell.run(LOAD, join(this.#path, id), into);
    if (code === DAMAGED)
      throw new DrvsError('StorageDamaged', 'the checkpoint is damaged: a checksum differs');
    if (code !== 0) throw new DrvsError('StateConflict', msg`it cannot be read from the pool: ${error}`);
  }

  /**
   * The guard refuses a listing that could include the checkpoints of a later primary.
   * @param wanted asked after the listing, so that a checkpoint that was begun meanwhile is safe
   * @param settle stores the records that no longer name the others
   */
  async removeAllBut(
    wanted: () => Pick<ReadonlySet<string>, 'has'>,
    settle?: () => Promise<void>,
  ): Promise<void> {
    const ids = await this.state.guard(() => readdir(this.#path).catch(ifMissing<string[]>([])));
    const kept = wanted();
    const unwanted = ids.filter((id) => !kept.has(id));
    if (unwanted.length === 0) return;
    await settle?.();
    // A successor may have read the records before they were stored.
    await this.state.guard(async () => {});
    const { code, line: error } = await this.shell.run(
      'cd "$1" && shift && rm -rf -- "$@"',
      this.#path,
      ...unwanted,
    );
    if (code !== 0) throw new DrvsError('StateConflict', error);
  }
}
