import { setTimeout as delay } from 'node:timers/promises';
import { capabilitiesOf, type RoomClaim } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { primarySliceOf } from '../model/primary-slice.js';
import { DrvmAccess } from './drvm-access.js';

/** A claim expires, so that a failure of the API cannot keep jobs waiting. */
const CLAIM_MS = 20_000;
const RENEW_EVERY_MS = 3_000;
const CALL = { timeoutMs: 3_000 };

/** Keeps waiting jobs out of the room that a change of slices makes for running tasks. */
@Injectable()
export class RoomClaims {
  constructor(
    private readonly work: DrvmAccess,
    private readonly links: AgentLinks,
  ) {}

  /**
   * Holds the claim during `work`. A failed renewal is ignored: a DRVM that does not respond starts no job, and a
   * migration checks its room itself.
   * @param afterMs how long the claim lasts afterwards, for an operation whose next step takes it over
   */
  async during<T>(
    drvmId: string,
    claim: RoomClaim & { key: string },
    work: () => Promise<T>,
    afterMs = 0,
  ): Promise<T> {
    const done = new AbortController();
    const renew = (durationMs: number): Promise<void> =>
      this.#set(drvmId, { ...claim, durationMs }).catch(() => undefined);
    await renew(CLAIM_MS);
    const renewing = (async () => {
      while (await delay(RENEW_EVERY_MS, true, { signal: done.signal }).catch(() => false))
        await renew(CLAIM_MS);
    })();
    try {
      return await work();
    } finally {
      done.abort();
      await renewing;
      await renew(afterMs);
    }
  }

  /** Also covers a queue that seems empty, since heartbeats report new jobs only later. */
  async #set(drvmId: string, claim: RoomClaim & { key: string; durationMs: number }): Promise<void> {
    const drvm = await this.work.drvm(drvmId);
    if (!capabilitiesOf(drvm.dvos).slurmJobs || drvm.wantedState !== 'running') return;
    await this.links.callContainer(primarySliceOf(drvm).node, drvmId, 'job.reserve', claim, CALL);
  }
}
