import { setTimeout as delay } from 'node:timers/promises';
import { DrvsError, msg } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import type { ContainerResult } from '../../cluster/agents/agent-link.js';
import { TRANSIENT_ERRORS } from '../../platform/background-jobs/transient-errors.js';
import { isReplicated, majorityOf, protectionOf, ReplicaReport } from '../model/protection.js';
import type { SpecifiedDrvm } from '../specs/container-spec.js';
import type { ContainerWork, SliceChangeOptions } from './container-work.js';

const POLL_MS = 250;
/** Polls without a copy under way after which waiting is given up. Counted, not timed: a slow primary gets longer. */
const MAX_STUCK_POLLS = 120;
/** Polls for the heartbeat that brings the new replicas into the database. */
const MAX_REPORT_POLLS = 40;

/** A replicated DRVM without the slices that are leaving it. */
interface Remainder {
  /** In-sync replicas besides the primary. */
  replicas: number;
  /** Replicas that it is able to have. */
  wanted: number;
  hasQuorum: boolean;
  isCopying: boolean;
  error: string;
}

/** Make before break: a slice of a replicated DRVM leaves only when others have taken over its replica and its vote. */
export class ReplicaHandover {
  constructor(private readonly work: ContainerWork) {}

  /**
   * @param hadReplicas in sync before the change: a DRVM that could not make all its replicas then may still move
   * @throws DrvsError StateConflict when the retiring slice is still needed
   */
  async requireReplaced(drvmId: string, hadReplicas: number, options: SliceChangeOptions): Promise<void> {
    const left = await this.#awaitRemainder(drvmId, options);
    if (left === null || (left.hasQuorum && left.replicas >= Math.min(left.wanted, hadReplicas))) return;
    const { name } = await this.work.drvm(drvmId);
    throw new DrvsError(
      'StateConflict',
      left.hasQuorum
        ? msg`no other node of ${name} has taken over the replica: ${left.error || msg`the copy did not finish`}`
        : msg`the other nodes of ${name} would have no quorum`,
      { hint: msg`The slice stays where it is. See \`drvs drvm show ${name}\`, then try again.` },
    );
  }

  /** After a slice has come or gone: waits until the DRVM is shown as protected, if it can be. */
  async settle(drvmId: string, options: SliceChangeOptions): Promise<void> {
    const left = await this.#awaitRemainder(drvmId, options).catch((error: unknown) => {
      // The change is made, whatever has become of the primary since.
      if (TRANSIENT_ERRORS.has(DrvsError.from(error).code)) return null;
      throw error;
    });
    for (let poll = 0; left !== null && poll < MAX_REPORT_POLLS; poll++) {
      const drvm = await this.work.drvm(drvmId);
      const slices = staying(drvm);
      const { isProtected, reason } = protectionOf({ ...drvm, slices }, Date.now());
      const voters = ReplicaReport.safeParse(drvm.replicaReport).data?.quorum?.voters ?? [];
      const areVotersPresent = voters.every((voter) => slices.some(({ index }) => index === voter));
      if (areVotersPresent && (isProtected || reason === 'too-few-nodes')) return;
      await delay(POLL_MS, undefined, { signal: options.signal });
    }
  }

  /** Waits for all replicas and a quorum while there is progress. Null when there is nothing to wait for. */
  async #awaitRemainder(drvmId: string, options: SliceChangeOptions): Promise<Remainder | null> {
    const deadline = new Deadline(options.withinMs);
    for (let stuck = 0; ;) {
      const drvm = await this.work.drvm(drvmId);
      if (!isReplicated(drvm)) return null;
      const status = await this.work.primaryStatus(drvmId, options);
      const left = remainderOf(drvm, status);
      if (!left.isCopying) stuck++;
      const isDone = left.hasQuorum && left.replicas >= left.wanted;
      if (isDone || stuck > MAX_STUCK_POLLS || deadline.hasPassed) return left;
      await delay(POLL_MS, undefined, { signal: options.signal });
    }
  }
}

const staying = ({ slices }: SpecifiedDrvm): SpecifiedDrvm['slices'] =>
  slices.filter(({ retiring, leaving, certificate }) => !retiring && !leaving && certificate !== null);

function remainderOf(drvm: SpecifiedDrvm, { followers }: ContainerResult<'container.status'>): Remainder {
  const { voters = [], reachable = [] } = followers?.quorum ?? {};
  const indexes = staying(drvm).map(({ index }) => index);
  const live = indexes.filter((index) => reachable.includes(index));
  const replicas = live.filter((index) => followers?.indexes.includes(index)).length;
  const wanted = Math.min(drvm.replicas, indexes.length) - 1;
  const error = followers?.detail ?? '';
  const hasQuorum = live.filter((index) => voters.includes(index)).length >= majorityOf(voters);
  const isCopying = hasQuorum && error === '' && replicas < Math.min(wanted, live.length - 1);
  return { replicas, wanted, hasQuorum, isCopying, error };
}
