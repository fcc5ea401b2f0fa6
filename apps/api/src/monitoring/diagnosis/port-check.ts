import { randomUUID } from 'node:crypto';
import { messageOf, msg } from '@drvs/contracts';
import type { AgentCalls } from '../../cluster/agents/agent-link.js';
import type { AgentLinks } from '../../cluster/agents/agent-links.js';
import { addressOf } from '../../cluster/agents/member-address.js';
import { failed, ok, someOf, type Verdict, warning } from './findings.js';
import { type CheckedNode, RESPONSE_WITHIN_MS } from './node-checks.js';

const CALL = { timeoutMs: RESPONSE_WITHIN_MS };
const REMEDY = msg`Open DRVS_PORTS (20000-29999) between the nodes for TCP and UDP, and set DRVS_HOST to an address that the others reach.`;

const portOf = ({ member }: CheckedNode): { host: string; port: number } => addressOf(member!.address);

/** Whether a node reaches the port of each peer's agent. Only `linux` DRVMs need UDP, so that only warns. */
export async function checkPorts(
  agent: AgentCalls,
  peers: readonly CheckedNode[],
  links: AgentLinks,
): Promise<Verdict | undefined> {
  if (peers.length === 0) return undefined;
  const { result } = await agent.call('node.witness', { targets: peers.map(portOf) }, CALL);
  const blocked = result.flatMap(({ host, port, met }, nth) =>
    met === 'connected' ? [] : `${peers[nth]!.name} at ${host}:${port} (${met})`,
  );
  if (blocked.length > 0) return failed(msg`it does not reach ${someOf(blocked)}`, REMEDY);
  const names = peers.map(({ name }) => name);
  const reached = msg`it reaches ${someOf(names)} by TCP`;
  try {
    const echoed = await pingAll(agent, peers, links);
    const silent = names.filter((_, nth) => !echoed[nth]);
    if (silent.length === 0) return ok(msg`${reached} and UDP`);
    return warning(msg`it does not reach ${someOf(silent)} by UDP, which linux DRVMs need`, REMEDY);
  } catch (error) {
    // An older or unresponsive agent has a finding of its own.
    return ok(msg`${reached}; UDP was not tried: ${messageOf(error)}`);
  }
}

async function pingAll(
  agent: AgentCalls,
  peers: readonly CheckedNode[],
  links: AgentLinks,
): Promise<boolean[]> {
  const nonce = randomUUID();
  await Promise.all(
    peers.map(async (peer) =>
      (await links.reach(peer.id, peer.name)).call('node.echo', { ...portOf(peer), nonce }, CALL),
    ),
  );
  return (await agent.call('node.ping', { targets: peers.map(portOf), nonce }, CALL)).result;
}
