import {
  DrvsError,
  type Finding,
  HealthView,
  joinMessages,
  type Localizable,
  msg,
  type NodeCheckItem,
  NodeInventory,
  notesOf,
  type ResourceAmounts,
  revive,
  reviveMessage,
} from '@drvs/contracts';
import type { AgentCalls } from '../../cluster/agents/agent-link.js';
import { versionRefusal } from '../../cluster/agents/agent-version.js';
import { checkNow } from '../../cluster/agents/burn-in.js';
import type { Node } from '../../gen/client.js';
import { failed, ok, type Verdict, warning } from './findings.js';

export const RESPONSE_WITHIN_MS = 15_000;
const DISK_WARNING = 0.85;
const DISK_FAILURE = 0.95;

export type CheckedNode = Node & { member: { address: string } | null };
type Verdicts = Partial<Record<Finding['check'], Verdict>>;

export const agentIsDown = (name: string, cause: Localizable): Verdicts => ({
  agent: failed(cause, msg`Start the agent on ${name}, and check that it reaches the API. See its log.`),
});

export async function checkNode(
  node: CheckedNode,
  agent: AgentCalls,
  checkPorts: () => Promise<Verdict | undefined>,
  version: string,
): Promise<Verdicts> {
  try {
    const items = await checkNow(agent, RESPONSE_WITHIN_MS);
    const item = (wanted: NodeCheckItem['name']) => items.find(({ name }) => name === wanted)!;
    const inventory = NodeInventory.parse(node.inventory);
    return {
      agent:
        node.agentVersion === version
          ? ok(msg`version ${version}`)
          : warning(
              msg`version ${node.agentVersion}, and the API has ${version}`,
              msg`Upgrade the API first, then run \`drvs upgrade\`.`,
            ),
      clock: clockOf(item('clock')),
      cgroups: cgroupsOf(inventory),
      ports: await checkPorts(),
      disk: diskOf(item('disk'), inventory, node.used),
      health: healthOf(node),
      ...linuxOf(inventory),
      ...(node.agentVersion === version &&
        (await agent.call('node.diagnose', {}, { timeoutMs: 2 * RESPONSE_WITHIN_MS })).result),
    };
  } catch (error) {
    return agentIsDown(node.name, msg`it cannot be checked: ${DrvsError.from(error).texts.message}`);
  }
}

export function checkDownNode({ name, agentVersion }: CheckedNode, version: string): Verdicts {
  const refusal = versionRefusal(name, agentVersion, version);
  return refusal
    ? { agent: failed(refusal.texts.message, refusal.texts.hint!) }
    : agentIsDown(name, msg`it is down`);
}

/** From the node's last periodic check. */
function healthOf({ name, health }: CheckedNode): Verdict | undefined {
  const faults = HealthView.safeParse(health)
    .data?.items.filter(({ passed }) => !passed)
    .map(({ detail, detailText }) => reviveMessage(detail, detailText));
  if (faults === undefined) return undefined;
  if (faults.length === 0) return ok(msg`it has passed its last health check`);
  return failed(joinMessages(faults, '; '), msg`Repair it, and run \`drvs node check ${name}\`.`);
}

function clockOf({ passed, detail, detailText, figures }: NodeCheckItem): Verdict {
  return passed
    ? ok(msg`${figures.skewMs} ms from the API's clock`)
    : failed(
        reviveMessage(detail, detailText),
        msg`Run chrony or systemd-timesyncd on the node and on the API host.`,
      );
}

function cgroupsOf({ enforcement: { cpu, memory } }: NodeInventory): Verdict {
  if (cpu !== 'fuel-only' && memory !== 'kernel-only') return ok(msg`CPU by ${cpu}, memory by ${memory}`);
  return warning(
    msg`the kernel does not enforce all limits (CPU: ${cpu}, memory: ${memory})`,
    msg`Run the agent as root or with a delegated cgroup: docs/operating/limits-and-isolation.md.`,
  );
}

function diskOf(
  { passed, detail, detailText }: NodeCheckItem,
  { host }: NodeInventory,
  used: unknown,
): Verdict {
  if (!passed)
    return failed(
      reviveMessage(detail, detailText),
      msg`Check the disk and the permissions of the data folder; drain the node meanwhile.`,
    );
  const { diskGiB = 0 } = used as Partial<ResourceAmounts>;
  const part = diskGiB / Math.max(1, host.diskGiB);
  const text = msg`${Math.round(part * 100)} % of ${host.diskGiB} GiB in use`;
  if (part < DISK_WARNING) return ok(text);
  return (part < DISK_FAILURE ? warning : failed)(text, msg`Free space on the node, or move DRVMs off it.`);
}

/** For what the node does not check itself. A site that does not use `linux` needs neither, so these only warn. */
function linuxOf(inventory: NodeInventory): Verdicts {
  const remedy = msg`For linux DRVMs, see docs/operating/linux-nodes.md.`;
  const pool = inventory.traits.find((trait) => trait.startsWith('pool:'));
  const obstacle = notesOf(inventory).find(({ kind }) => kind === 'linux');
  return {
    pool: pool ? ok(pool) : warning(msg`it has no storage pool`, remedy),
    checkpoints: obstacle
      ? warning(
          obstacle.code === 'no-migration'
            ? revive(obstacle.text)
            : msg`${obstacle.kind}: ${revive(obstacle.text)}`,
          remedy,
        )
      : ok(msg`nothing is known to be missing; CRIU is tried at the first checkpoint`),
  };
}
