/** A slice's checkpoints: their progress and their removal. The requests about one checkpoint run one after another. */

import { join } from 'node:path';
import type { CheckpointProgress } from '@drvs/contracts';
import { KeyedQueue } from '@drvs/drvmm-core/async';
import type { Task } from '../task.js';
import { STEPS, type Step } from './checkpoint-folder.js';
import type { CheckpointHost } from './checkpoint-host.js';
import { CheckpointKey } from './checkpoint-key.js';
import type { Options } from './checkpoint-requests.js';
import { RestoreRequests } from './restore-requests.js';
import { RestoredFiles } from './restored-files.js';
import { SaveRequests } from './save-requests.js';
import { SourceFiles } from './source-files.js';

export class Checkpoints {
  readonly saves: SaveRequests;
  readonly restores: RestoreRequests;
  readonly #queue = new KeyedQueue();

  constructor(private readonly host: CheckpointHost) {
    const key = new CheckpointKey(host);
    this.saves = new SaveRequests(host, this.#queue, key);
    this.restores = new RestoreRequests(host, this.#queue, key);
  }

  useStoredPages(id: string, { stored, files }: Options<'checkpoint.useStoredPages'>): Promise<void> {
    const { store, poolFolder, uid } = this.host;
    return this.#queue.run(id, () =>
      store.useStoredPages(id, { poolFolder, path: join('state/checkpoints', stored), uid }, files),
    );
  }

  /** Out of turn. Restoring a task and ending it write no file, but change its memory. */
  progress(id: string): CheckpointProgress {
    const folder = this.host.store.existing(id);
    const isWorking = (step: Step): boolean =>
      !folder.isHeld(step) || (step === 'restore' && folder.awaitsLocks);
    const step = STEPS.find((each) => folder.containerIn(each) && isWorking(each)) ?? null;
    const isMemoryWork = step === 'restore' || (step === 'dump' && folder.isReleased(step));
    const memoryBytes = isMemoryWork ? this.host.memoryIn(folder.containerIn(step) ?? '') : 0;
    const mark = `${folder.writtenAtMs} ${folder.bytes} ${memoryBytes} ${this.host.trials.progress} ${this.host.scratch.progress}`;
    return { step: folder.trial.exists ? 'restore' : step, mark };
  }

  /** A restore that waits for a file lock would not notice the abort, so it is killed out of turn. */
  async discard(id: string): Promise<void> {
    const folder = this.host.store.folder(id);
    const abort = async (): Promise<void> => {
      const pid = this.restores.pidOf(id);
      folder.abort('dump');
      folder.abort('restore');
      if (pid !== undefined && !folder.isReleased('restore')) await this.host.remove(pid);
      for (const step of STEPS) await folder.stop(step);
    };
    await abort();
    await this.#queue.run(id, async () => {
      this.host.boost.end(id);
      await abort();
      await this.host.trials.remove(folder);
      await new SourceFiles(this.host, folder).settle().catch(this.host.warn('socket files not settled'));
      await new RestoredFiles(this.host, folder)
        .removeLeftovers()
        .catch(this.host.warn('files of a restore not removed'));
      await this.host.store.remove(id);
      this.restores.forget(id);
    });
  }

  isWorkingOn(task: Task): boolean {
    const { store } = this.host;
    return store.ids.some((id) => STEPS.some((step) => store.folder(id).containerIn(step) === task.id));
  }

  /** For a task that is being removed, as CRIU may never notice. The task dies first, or it would run on. */
  killSteps(task: Task): void {
    for (const folder of this.host.store.ids.map((id) => this.host.store.folder(id))) {
      for (const step of STEPS.filter((each) => folder.containerIn(each) === task.id)) {
        task.group.kill();
        folder.kill(step);
      }
    }
  }

  /** When the slice closes, and has sent its tasks SIGKILL. */
  async removeAll(): Promise<void> {
    const folders = this.host.store.ids.map((id) => this.host.store.folder(id));
    for (const folder of folders) for (const step of STEPS) folder.kill(step);
    for (const { trial } of folders) if (trial.exists) await this.host.trials.kill(trial);
    await this.host.store.removeAll();
    await this.#queue.settled();
    await this.host.store.removeAll();
    this.host.boost.forgetAll();
    this.restores.forgetAll();
  }
}
