import type { ContainerState, QuarantinedCopy } from '@drvs/contracts';
import { Injectable, Logger } from '@nestjs/common';
import type { AgentLink } from '../../cluster/agents/agent-link.js';
import type { ExpectedSlice } from '../../cluster/agents/node-slices.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { deleteLeftPoolFolder } from '../pool/pool-folder.js';
import { AGENT_CALL, describeCopy, roleOf } from '../pool/stored-copy.js';
import { CopyVerdicts, type FoundCopy, type Verdict } from './copy-verdicts.js';
import { quarantineRepository } from './quarantine.repository.js';

/** A quarantined copy is judged again this often: its DRVM may have been deleted, or its primary have returned. */
const REVIEW_EVERY_MS = 5_000;

interface Reviewed {
  /** What the verdict was based on. */
  basis: string;
  verdict: Verdict;
  atMs: number;
}

/** Checks each folder that a node reports: erases what was deleted, and quarantines what the database cannot account for. */
@Injectable()
export class CopyReview {
  readonly #logger = new Logger('Quarantine');
  readonly #reviewed = new WeakMap<AgentLink, Map<string, Reviewed>>();

  constructor(
    private readonly database: Database,
    private readonly verdicts: CopyVerdicts,
  ) {}

  /** Costs no query while the node holds what it should. @returns the ids of the DRVMs quarantined on this node */
  async review(
    link: AgentLink,
    containers: readonly ContainerState[],
    slices: readonly ExpectedSlice[],
  ): Promise<string[]> {
    const before = this.#reviewed.get(link);
    const now = new Map<string, Reviewed>();
    const expected = new Map(slices.map(({ drvm, specGeneration }) => [drvm.id, Number(specGeneration)]));
    for (const container of containers) {
      const { drvmId, generation } = container;
      if (generation === expected.get(drvmId)) continue;
      const basis = `${generation}/${expected.get(drvmId)}`;
      const last = before?.get(drvmId);
      const atMs = performance.now();
      const holds =
        last?.basis === basis && (last.verdict === 'current' || atMs - last.atMs < REVIEW_EVERY_MS);
      now.set(drvmId, holds ? last : { basis, atMs, verdict: await this.#settle(link, container) });
    }
    const quarantined = quarantinedIn(now);
    if (!before || quarantinedIn(before).some((id) => !quarantined.includes(id))) {
      const released = { nodeId: link.nodeId, drvmId: { notIn: quarantined } };
      await quarantineRepository.remove(this.database.unrestricted, released);
    }
    if (!before) await quarantineRepository.markReviewed(this.database.unrestricted, link.nodeId);
    this.#reviewed.set(link, now);
    return quarantined;
  }

  async #settle(link: AgentLink, container: ContainerState): Promise<Verdict> {
    const { drvmId, generation, state } = container;
    const adoption = await lastAdoptionOf(this.database.unrestricted, drvmId);
    const copy = await describeCopy(link, drvmId);
    if (copy === null) return 'erase';
    const found = { drvmId, nodeId: link.nodeId, generation: copy.spec?.generation ?? generation, copy };
    const verdict = await this.verdicts.judge(found);
    if (verdict === 'erase') {
      this.#logger.log(`erasing the deleted copy of DRVM ${drvmId} on ${link.nodeName}`);
      // Not awaited: a large folder takes longer than the node's heartbeats may wait. A failure is retried at the next review.
      link
        .call('drvm.delete', { drvmId }, AGENT_CALL)
        .then(() => copy.spec?.linux && deleteLeftPoolFolder(this.database.unrestricted, link, drvmId))
        .catch((error: Error) => this.#logger.warn(error.message));
    } else if (verdict !== 'current' && !(await this.#quarantine(found, verdict, state, adoption))) {
      return this.#settle(link, container);
    }
    return verdict;
  }

  /** @returns false if an adoption later than `adoption` has outdated the verdict */
  async #quarantine(
    { drvmId, nodeId, copy }: FoundCopy,
    reason: QuarantinedCopy['reason'],
    state: string,
    adoption: bigint | undefined,
  ): Promise<boolean> {
    const details = {
      reason,
      state,
      name: copy.spec?.drvmName,
      tenant: copy.spec?.definition?.tenant,
      role: roleOf(copy),
      folder: copy.folder,
      linuxNumber: copy.spec?.linux?.number,
    };
    return this.database.system(async (tx) => {
      // This waits for an adoption in progress, which has locked the row.
      await quarantineRepository.record(tx, { drvmId, nodeId, ...details });
      if ((await lastAdoptionOf(tx, drvmId)) === adoption) return true;
      await quarantineRepository.remove(tx, { drvmId, nodeId });
      return false;
    });
  }
}

async function lastAdoptionOf(tx: Pick<Transaction, 'drvm'>, id: string): Promise<bigint | undefined> {
  const drvm = await tx.drvm.findUnique({ where: { id }, select: { adoptedGeneration: true } });
  return drvm?.adoptedGeneration;
}

const quarantinedIn = (reviewed: ReadonlyMap<string, Reviewed>): string[] =>
  [...reviewed].flatMap(([id, { verdict }]) => (verdict === 'current' || verdict === 'erase' ? [] : [id]));
