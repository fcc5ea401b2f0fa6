/** Where the slices of a suspended DRVM may move, so that the jobs in them can resume. */
import { type QueueNode, SuspendedRules } from '@drvs/contracts';
import { exclusionsOf } from '@drvs/policy';
import type { Drvm } from '../../gen/client.js';
import { peopleSettingsOf } from '../access/drvm-people.js';

/**
 * A job whose slice has moved since the suspension may be in any slice that it allows.
 * @param sliceNodes the names of the nodes that have a slice of the DRVM now
 * @returns a test of whether a job in the slice on `from` excludes another node
 */
export function suspendedJobsExclude(
  { suspendedAt, suspendedRules, request }: Pick<Drvm, 'suspendedAt' | 'suspendedRules' | 'request'>,
  from: QueueNode,
  sliceNodes: readonly string[],
): (to: QueueNode) => boolean {
  const rules = suspendedAt && suspendedRules ? SuspendedRules.parse(suspendedRules) : [];
  const own = rules.flatMap(({ node, rule }) => {
    const whyNot = exclusionsOf(rule, peopleSettingsOf(request).queue?.partitions);
    return node === from.name || (!sliceNodes.includes(node) && !whyNot(from)) ? whyNot : [];
  });
  return (to) => own.some((whyNot) => whyNot(to));
}
