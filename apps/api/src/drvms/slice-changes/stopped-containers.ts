import { DrvsError, msg } from '@drvs/contracts';
import type { ChangeRecord } from './change-records.js';
import type { ContainerWork, SliceChangeOptions } from './container-work.js';

/** Times that a container is waited for (`awaitRunning`) before its DRVM is taken to be unable to start. */
const MAX_WAITS = 5;

/**
 * Runs the containers of a stopped DRVM for the length of one change, so that its files and votes move, and are verified, as
 * those of a running one. The DRVM stays `stopped` in the database: nobody can start a program in it, and should the change be
 * abandoned, reconciliation stops the containers.
 */
export class StoppedContainers {
  constructor(private readonly work: ContainerWork) {}

  /** Whether the change works on containers, and not in the ledger alone. Starts those of a stopped DRVM that it needs. */
  async hasContainers(record: ChangeRecord, options: SliceChangeOptions): Promise<boolean> {
    const { starts, sliceId } = record.details;
    if (starts === undefined) return this.runs(record.drvmId);
    await this.#start(record.drvmId, record.stage === 'taken' ? starts : [...starts, sliceId], options);
    return true;
  }

  async stopAgain(record: ChangeRecord, options: SliceChangeOptions): Promise<void> {
    if (record.details.starts) await this.work.stopAll(record.drvmId, options);
  }

  async runs(drvmId: string): Promise<boolean> {
    const { wantedState, authorityCertificate, slices } = await this.work.drvm(drvmId);
    return (
      wantedState === 'running' &&
      authorityCertificate !== null &&
      slices.some(({ certificate }) => certificate !== null)
    );
  }

  /** Starts the containers of these slices, except those that run already and those on nodes that are down. */
  async #start(drvmId: string, sliceIds: readonly string[], options: SliceChangeOptions): Promise<void> {
    const { name, slices, homeIndex } = await this.work.drvm(drvmId);
    // The primary first: replicas of release 0.2.0 do not wait for one that has an image.
    const wanted = slices
      .filter(({ id, leaving }) => sliceIds.includes(id) && !leaving)
      .sort((a, b) => Number(b.index === homeIndex) - Number(a.index === homeIndex));
    for (const { id, nodeId } of wanted) await this.work.ensureStarted(drvmId, id, nodeId, options);
    await this.work.announce(drvmId, options);
    for (const { id, nodeId } of wanted)
      await this.work.unlessDown(nodeId, options, (own) => this.#awaitRunning(drvmId, name, id, own));
    await this.work.primaryStatus(drvmId, options);
  }

  async #awaitRunning(
    drvmId: string,
    name: string,
    sliceId: string,
    options: SliceChangeOptions,
  ): Promise<void> {
    for (let waits = 1; ; waits++) {
      try {
        return await this.work.awaitRunning(drvmId, sliceId, options);
      } catch (error) {
        const { code, texts } = DrvsError.from(error);
        if (code !== 'Timeout') throw error;
        if (waits === MAX_WAITS)
          throw new DrvsError('StateConflict', msg`the files of ${name} cannot be opened: ${texts.message}`, {
            hint: texts.hint,
            cause: error,
          });
      }
    }
  }
}
