/**
 * Before a suspended task ends, its checkpoint is restored once beside it. That copy never runs and takes no lock. It has a network
 * that leads nowhere, and a control group outside the slice, so that a full slice can be suspended too.
 * The trial of a streamed checkpoint leaves the task's memory out, so that a full node can.
 */
import { linkSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DrvsError, msg } from '@drvs/contracts';
import { SerialQueue } from '@drvs/drvmm-core/async';
import { isolatedTaskHook } from '../../../host/network/task-hook.js';
import { program } from '../../../host/programs.js';
import { removeRuncState } from '../runc.js';
import type { SliceResources } from '../slice-resources.js';
import type { Task } from '../task.js';
import { type CheckpointFolder, type Runtime, StepFailed } from './checkpoint-folder.js';
import { availableMemoryBytes, mib } from './checkpoint-store.js';
import type { Home } from './home-commands.js';
import { pinnedError } from './obstacles.js';
import { RestoredFiles } from './restored-files.js';
import { SavedProcesses } from './saved-processes.js';
import { hostPidsOf } from './task-snapshot.js';
import { omitPages } from './trial-pages.js';

/** Larger tasks of a slice are tried one at a time, to spare the host's memory. */
const MAX_CONCURRENT_BYTES = 64 * 1_048_576;

/** Of the trial's container and its control group. */
const nameOf = (trial: CheckpointFolder): string => `trial-${trial.token}`;

export class Trials {
  readonly #large = new SerialQueue();
  readonly #running = new Set<CheckpointFolder>();

  constructor(
    private readonly slice: SliceResources,
    private readonly home: Home,
  ) {}

  /** Changes while any trial advances, since the others may wait for that one. */
  get progress(): string {
    const { tree } = this.slice.node.hierarchies;
    const marks = [...this.#running].map(
      (trial) => trial.writtenAtMs + tree.group(nameOf(trial)).memoryBytes(),
    );
    return String(marks.reduce((sum, mark) => sum + mark, 0));
  }

  /** While the saved task is held. @throws DrvsError with `details.pinned` if it would not resume unchanged */
  run(checkpoint: CheckpointFolder, task: Task, runtime: Runtime): Promise<void> {
    const bytes = checkpoint.isStreamed ? checkpoint.bytes : task.group.memoryBytes();
    const work = async (): Promise<void> => {
      await this.remove(checkpoint);
      requireMemory(bytes);
      const { trial } = checkpoint;
      this.#running.add(trial);
      try {
        await this.#restore(checkpoint, task, runtime);
      } finally {
        await this.remove(checkpoint).finally(() => this.#running.delete(trial));
      }
    };
    return bytes > MAX_CONCURRENT_BYTES ? this.#large.run(work) : work();
  }

  /** Also removes what a former agent has left. */
  async remove({ trial }: CheckpointFolder): Promise<void> {
    if (!trial.exists) return;
    await this.kill(trial);
    await new RestoredFiles(this.home, trial)
      .removeLeftovers()
      .catch(this.slice.warn('trial files not removed'));
    await trial.remove();
  }

  /** Ends its processes. It does not touch the pool, which may hang. */
  async kill(trial: CheckpointFolder): Promise<void> {
    trial.kill('restore');
    await trial.idle('restore');
    await this.slice.node.hierarchies.remove(nameOf(trial));
    await removeRuncState(this.slice.folder.runc, nameOf(trial));
  }

  async #restore(checkpoint: CheckpointFolder, task: Task, runtime: Runtime): Promise<void> {
    const { trial } = checkpoint;
    if (!checkpoint.isHeld('dump')) throw new DrvsError('Cancelled', 'its suspension was undone');
    trial.create();
    for (const name of readdirSync(checkpoint.images))
      linkSync(join(checkpoint.images, name), join(trial.images, name));
    if (checkpoint.isStreamed) await omitPages(trial.images, hostPidsOf(checkpoint.factsOf('dump')!));
    await this.#writeBundle(trial, task);
    await new RestoredFiles(this.home, trial).beforeTrial();
    const processes = new SavedProcesses(trial);
    const bundle = { bundle: trial.path, pidFile: join(trial.path, 'init.pid') };
    await trial.restore(runtime, nameOf(trial), bundle, processes.planRestore()).catch((error: unknown) => {
      throw error instanceof StepFailed
        ? pinnedError(msg`a trial restore has failed: ${error.message}`, { isRefusedByCriu: true })
        : error;
    });
    await processes.compare();
  }

  async #writeBundle(trial: CheckpointFolder, task: Task): Promise<void> {
    const { hierarchies } = this.slice.node;
    const config = JSON.parse(readFileSync(join(task.bundle, 'config.json'), 'utf8'));
    config.hooks.createRuntime = [isolatedTaskHook(await program('ip'), task.identity.slot)];
    config.linux.cgroupsPath = hierarchies.pathOf(nameOf(trial));
    writeFileSync(join(trial.path, 'config.json'), JSON.stringify(config), { mode: 0o600 });
    hierarchies.tree.group(nameOf(trial)).create();
  }
}

function requireMemory(bytes: number): void {
  const available = Math.max(0, availableMemoryBytes());
  if (bytes <= available) return;
  throw new DrvsError(
    'InsufficientResources',
    msg`its trial restore needs ${mib(bytes)} of the host's memory, and ${mib(available)} are available`,
    { hint: 'Free memory on the host, or move the task to another node first.' },
  );
}
