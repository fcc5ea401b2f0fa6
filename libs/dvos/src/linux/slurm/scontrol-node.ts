/** `scontrol update NodeName=…` cordons nodes for the whole cluster. The API does that, and the next spec shows the result. */
import { CordonReason, MAX_REASON_CHARACTERS } from '@drvs/contracts';
import { poll } from '@drvs/drvmm-core/async';
import { denied } from '../jobs/commands/job-rights.js';
import { parseHosts } from '../jobs/commands/ranges.js';
import { JobError } from '../jobs/job-error.js';
import { queueNodesOf } from '../jobs/scheduling/node-rules.js';
import type { GuestInvocation, SlurmDeps } from './invocation.js';
import { nodesNamed } from './sinfo.js';

/** The API ignores a request that is older than this. */
const RESPONSE_WITHIN_MS = 20_000;
const POLL_MS = 100;
const RESUMING = ['resume', 'undrain', 'idle'];

/** @param settings by their names in lower case */
export async function updateNodes(
  deps: SlurmDeps,
  { user, manages, personId, signal }: GuestInvocation,
  settings: ReadonlyMap<string, string>,
): Promise<void> {
  // In a shared account, anybody could have put the command into an administrator's shell.
  if (!manages || !personId || !deps.people.table || !deps.people.rights.isClusterWide(user))
    throw denied(
      'only a supra-administrator can change a node',
      'They can do so from a login in a DRVM with personal accounts, or with `drvs node cordon`.',
    );
  const reason = reasonIn(settings);
  const nodes = nodesNamed(deps, parseHosts(settings.get('nodename') ?? settings.get('node')!));
  const known = queueNodesOf(deps).map(({ name }) => name);
  if (nodes.length === 0 || nodes.some((node) => !known.includes(node)))
    throw new JobError('Invalid node name specified', { hint: '`sinfo -N` lists the nodes of this DRVM.' });
  const data = { personId, ...(reason && { reason }) };
  for (const node of nodes) deps.emit({ kind: 'node.cordon-wanted', pid: null, node, text: '', data });
  const isDone = (node: string): boolean =>
    queueNodesOf(deps).find(({ name }) => name === node)?.cordon?.reason === reason &&
    (reason !== undefined ||
      !deps.peers.all().some(({ nodeName, isClosed }) => nodeName === node && isClosed));
  if (await poll(() => nodes.every(isDone), { timeoutMs: RESPONSE_WITHIN_MS, intervalMs: POLL_MS, signal }))
    return;
  throw new JobError('The cluster has not confirmed the change', {
    hint: 'Its API may be down, or the node powered off. See `drvs node list`.',
  });
}

/** @returns undefined if the nodes are to be uncordoned */
function reasonIn(settings: ReadonlyMap<string, string>): string | undefined {
  const other = settings.keys().find((name) => !['nodename', 'node', 'state', 'reason'].includes(name));
  if (other) throw new JobError(`Update of ${other} of a node is not supported by DRVS`);
  const state = settings.get('state')?.toLowerCase() ?? '';
  if (RESUMING.includes(state)) return undefined;
  if (state !== 'drain')
    throw new JobError('DRVS supports State=DRAIN and State=RESUME for a node', {
      hint: 'To move its jobs away too, use `drvs node drain`.',
    });
  const { data } = CordonReason.safeParse(settings.get('reason'));
  if (data) return data;
  throw new JobError('You must specify a reason when DOWNING or DRAINING a node. Request denied', {
    hint: `Add Reason="…" with one line of at most ${MAX_REASON_CHARACTERS} characters.`,
  });
}
