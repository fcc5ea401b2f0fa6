/** The nodes' room for scratch disks. Other DRVMs and the nodes' own data use it too, so it is measured when jobs need it. */
import { type JobRequest, personalShare } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import type { Parts } from '../../../supervisor/primary/parts.js';
import { callPeer, type PeerResult } from '../../../supervisor/slice/protocol.js';

const FRESH_MS = 3_000;
const MEASURE_TIMEOUT_MS = 2_000;

export class ScratchSpace {
  /** By node. A node that has not responded yet refuses a disk only at the job's start. */
  readonly #rooms = new Map<string, PeerResult<'scratch.measure'>>();
  #measuring: Promise<unknown> | undefined;
  #fresh: Deadline | undefined;

  constructor(private readonly deps: Parts<'nodes' | 'peers' | 'people' | 'table'>) {}

  /** Never rejects: a node that does not respond keeps its last measurement. */
  async refresh(): Promise<void> {
    const { nodes, peers } = this.deps;
    if (this.#fresh?.hasPassed !== false) {
      this.#fresh = new Deadline(FRESH_MS);
      this.#measuring = Promise.allSettled(
        nodes.usable().map(async ({ index, name }) => {
          this.#rooms.set(
            name,
            await callPeer(peers, index, 'scratch.measure', {}, { timeoutMs: MEASURE_TIMEOUT_MS }),
          );
        }),
      );
    }
    await this.#measuring;
  }

  /** Including what the DRVM's running jobs hold. */
  offeredMiB(node: string): number | undefined {
    return this.#rooms.get(node)?.offeredMiB;
  }

  /** The most that such a job could get on the node. */
  maxMiB(node: string, request: JobRequest): number | undefined {
    const maxMiB = this.#rooms.get(node)?.maxMiB;
    return maxMiB && this.isShared(request) ? Math.floor(personalShare(maxMiB)) : maxMiB;
  }

  /** Whether the job must leave space for the jobs of colleagues beside it. */
  isShared({ scratchMiB, isExclusive }: JobRequest): boolean {
    return !!scratchMiB && !isExclusive && this.deps.people.areSeveral;
  }

  /** By node, what is left of a person's share. */
  leftMiB(user: string | undefined): Record<string, number> {
    const left = new Map(
      this.#rooms.entries().map(([node, { offeredMiB }]) => [node, personalShare(offeredMiB)]),
    );
    for (const { record, state } of this.deps.table.alive())
      if (record.user === user && state !== 'lost' && left.has(record.node))
        left.set(record.node, left.get(record.node)! - (record.reservation?.scratchMiB ?? 0));
    return Object.fromEntries(left);
  }
}
