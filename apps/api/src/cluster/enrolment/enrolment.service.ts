import {
  DrvsError,
  type Enrolment,
  type EnrolmentAnswer,
  type EnrolmentQuery,
  type EnrolmentStatus,
  NODE_DOWN_AFTER_MS,
  type NodeInventory,
  parseJoinToken,
  RESOURCE_CLASSES,
} from '@drvs/contracts';
import { Inject, Injectable } from '@nestjs/common';
import { credentialRepository } from '../../identity/auth/credential.repository.js';
import { type Actor, systemActor } from '../../platform/access/actor.js';
import { newSecret, sha256 } from '../../platform/access/secrets.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { CONFIG, type Config } from '../../platform/config/config.js';
import { Database, type Transaction, toJson } from '../../platform/database/database.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { AgentLinks } from '../agents/agent-links.js';
import { versionRefusal } from '../agents/agent-version.js';
import { recordFound } from '../nodes/found-devices.js';
import { inventoryRepository } from '../nodes/inventory.repository.js';
import { nodeRepository } from '../nodes/node.repository.js';
import { sliceRepository } from '../slices/slice.repository.js';

/**
 * Lets an agent join the cluster, once per token. Under a name that is known the node keeps its id and what it holds,
 * and its agent a new credential; the old one ends. That is refused while the old agent is connected or was so just
 * now, so that a stolen token cannot push a living node aside.
 */
@Injectable()
export class EnrolmentService {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
    private readonly links: AgentLinks,
    @Inject(CONFIG) private readonly config: Config,
  ) {}

  async enrol({ token: given, name, inventory }: Enrolment): Promise<EnrolmentAnswer> {
    const token = parseJoinToken(given)?.secret ?? given;
    const credential = newSecret();
    const nodeId = await this.database.system(async (tx) => {
      await this.#useToken(tx, token);
      const refusal = versionRefusal(name, inventory.agentVersion, this.config.version);
      if (refusal) throw refusal;
      const node = await this.#join(tx, name, sha256(credential), inventory);
      await credentialRepository.setEnrolledNode(tx, sha256(token), node);
      await this.audit.append(tx, agentActor(name), 'node.enrol', `node/${name}`, null, {
        hostname: inventory.hostname,
      });
      await recordEvent(tx, {
        kind: 'node.enrolled',
        nodeId: node,
        node: name,
        text: `${name} (${inventory.hostname}) has joined`,
        data: { hostname: inventory.hostname },
      });
      return node;
    });
    return { nodeId, credential };
  }

  async status({ credentialHash }: EnrolmentQuery): Promise<EnrolmentStatus> {
    const node = await this.database.unrestricted.node.findUnique({
      where: { credentialHash },
      select: { lastSeenAt: true },
    });
    return { isEnrolled: node !== null, lastSeenAt: node?.lastSeenAt?.toISOString() ?? null };
  }

  async #useToken(tx: Transaction, token: string): Promise<void> {
    if (await credentialRepository.useEnrolmentToken(tx, sha256(token))) return;
    throw new DrvsError(
      'NotAuthenticated',
      'The enrolment token is not known, was used already, or has expired',
      {
        hint: 'Create a new one with `drvs node enroll-token`; each is valid for one agent.',
        field: 'token',
      },
    );
  }

  async #join(
    tx: Transaction,
    name: string,
    credentialHash: string,
    inventory: NodeInventory,
  ): Promise<string> {
    const known = await tx.node.findUnique({ where: { name }, select: { id: true, lastSeenAt: true } });
    const shared = { credentialHash, inventory: toJson(inventory), agentVersion: inventory.agentVersion };
    if (!known) {
      const { id } = await nodeRepository.create(tx, { name, ...shared, probation: 'pending' });
      await applyInventory(tx, id, inventory);
      return id;
    }
    const seenMs =
      known.lastSeenAt === null ? Number.POSITIVE_INFINITY : Date.now() - known.lastSeenAt.getTime();
    if (this.links.get(known.id) || seenMs < NODE_DOWN_AFTER_MS) {
      throw new DrvsError('AlreadyExists', `A node named ${name} is connected`, {
        hint: 'Choose another name; or, if this agent replaces that one, stop the old agent first.',
        field: 'name',
      });
    }
    await nodeRepository.revise(tx, known.id, shared);
    await applyInventory(tx, known.id, inventory);
    return known.id;
  }
}

/** The agent's own deeds in the audit. */
const agentActor = (name: string): Actor => ({
  ...systemActor(`enrolment of ${name}`),
  tokenId: 'enrolment',
});

/**
 * Brings the ledger to what the node offers now. A node may offer less than it has given away: what it has given stays
 * given, and nothing more is until enough has been released. Returns those classes.
 */
export async function applyInventory(
  tx: Transaction,
  nodeId: string,
  inventory: NodeInventory,
): Promise<string[]> {
  await recordFound(tx, nodeId, inventory);
  if (await nodeRepository.setWireGuardKey(tx, nodeId, inventory.wireGuardKey ?? null))
    await sliceRepository.renewSpecsOfDrvmsOn(tx, nodeId);
  const short: string[] = [];
  for (const resourceClass of RESOURCE_CLASSES) {
    const total = inventory.offered[resourceClass];
    const row = await tx.inventory.findUnique({ where: { nodeId_class: { nodeId, class: resourceClass } } });
    if (!row) {
      await inventoryRepository.create(tx, nodeId, resourceClass, total);
      continue;
    }
    if (row.used > Math.floor((total - row.reserved) * row.allocationRatio)) short.push(resourceClass);
    if (row.total === total) continue;
    await inventoryRepository.revise(tx, nodeId, resourceClass, { total });
  }
  return short;
}
