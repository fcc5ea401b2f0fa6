import { AgentMethods, NODE_DOWN_AFTER_MS, NodeInventory } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { addressOf } from '../../cluster/agents/member-address.js';
import { NeighboursService } from '../../cluster/nodes/neighbours.service.js';
import { JobsService } from '../../platform/background-jobs/jobs.service.js';
import { Database } from '../../platform/database/database.js';
import { judge, type Testimony, type Verdict } from './failure-state.js';

const MAX_WITNESSES = 5;
const MAX_TARGETS = 8;
const MAX_ADDRESSES = 2;
/** Where a machine that runs responds, if only by refusing. */
const SSH_PORT = 22;
const CONNECT_MS = 2_000;
const RESPONSE_TIMEOUT_MS = 8_000;
/** What another agent heard so much later than the API did was not the node's last word. */
const HEARD_LATER_MS = 3_000;

/**
 * What other nodes say of one that fell silent. Their agents probe each other all the time: who has heard it since the API did
 * has proved that it lives, and nobody is asked. Else they try to reach its machine and its containers, since an agent that is
 * gone says nothing of those.
 */
@Injectable()
export class Witnesses {
  constructor(
    private readonly database: Database,
    private readonly jobs: JobsService,
    private readonly neighbours: NeighboursService,
  ) {}

  /** @param key unique for each time that they are asked */
  async ask(nodeId: string, key: string, signal: AbortSignal): Promise<Verdict> {
    const heard = await this.#heard(nodeId);
    if (heard.length > 0) return judge(heard);
    const targets = await this.#targets(nodeId);
    const others = await this.#others(nodeId);
    const testimonies = await Promise.all(
      others.map(async ({ id, name }): Promise<Testimony> => {
        const options = { key: `${key}.${id}`, withinMs: RESPONSE_TIMEOUT_MS, signal };
        try {
          const response = await this.jobs.nodes.run(
            id,
            'node.witness',
            { targets, timeoutMs: CONNECT_MS },
            options,
          );
          return { witness: name, marks: AgentMethods['node.witness'].result.parse(response) };
        } catch (error) {
          signal.throwIfAborted();
          void error; // It did not answer: it bears no witness, which counts.
          return { witness: name, marks: null };
        }
      }),
    );
    return judge(testimonies);
  }

  /** The nodes whose agents heard from it after its last contact with the API. */
  async #heard(nodeId: string): Promise<Testimony[]> {
    const node = await this.database.unrestricted.node.findUnique({
      where: { id: nodeId },
      select: { name: true, lastSeenAt: true, member: { select: { address: true } } },
    });
    if (!node?.member || node.lastSeenAt === null) return [];
    const { host, port } = addressOf(node.member.address);
    const from = node.lastSeenAt.getTime() + HEARD_LATER_MS;
    return (await this.neighbours.seenBy(node.name))
      .filter(({ sight }) => sight.heardAt !== null && Date.parse(sight.heardAt) > from)
      .map(({ witness }) => ({ witness, marks: [{ host, port, met: 'connected' }] }));
  }

  /** Where its agent and its containers listen, and where its machine would at least refuse. */
  async #targets(nodeId: string): Promise<{ host: string; port: number }[]> {
    const node = await this.database.unrestricted.node.findUnique({
      where: { id: nodeId },
      select: {
        inventory: true,
        member: { select: { address: true } },
        slices: { select: { host: true, port: true }, where: { host: { not: null }, port: { not: null } } },
      },
    });
    const containers = (node?.slices ?? []).map(({ host, port }) => ({ host: host!, port: port! }));
    const inventory = NodeInventory.pick({ interfaces: true }).safeParse(node?.inventory);
    const addresses = (inventory.success ? inventory.data.interfaces : [])
      .flatMap(({ addresses: all }) => all)
      .map((address) => address.split('/')[0]!)
      .filter((address) => /^\d+(\.\d+){3}$/.test(address) && !address.startsWith('127.'))
      .slice(0, MAX_ADDRESSES)
      .map((host) => ({ host, port: SSH_PORT }));
    const agent = node?.member ? [addressOf(node.member.address)] : [];
    // An agent on loopback shares its machine with the witnesses, so that machine's sshd says nothing about it.
    const isLocal = agent.some(({ host }) => host.startsWith('127.'));
    return [...agent, ...containers.slice(0, MAX_TARGETS), ...(isLocal ? [] : addresses)];
  }

  /** Nodes that are heard; those that share a DRVM with it first: they know the way to it. */
  async #others(nodeId: string): Promise<{ id: string; name: string }[]> {
    return this.database.unrestricted.$queryRaw`
      SELECT n.id, n.name FROM node n
      WHERE n.id <> ${nodeId}::uuid AND n.last_seen_at > ${new Date(Date.now() - NODE_DOWN_AFTER_MS)}::timestamptz
        AND n.wanted_state <> 'off'
      ORDER BY EXISTS (
        SELECT FROM slice own JOIN slice theirs ON theirs.drvm_id = own.drvm_id
        WHERE own.node_id = ${nodeId}::uuid AND theirs.node_id = n.id
      ) DESC, n.id LIMIT ${MAX_WITNESSES}`;
  }
}
