import { X509Certificate } from 'node:crypto';
import { agentName, type KnownNode, NODE_DOWN_AFTER_MS } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import {
  type Authority,
  createAuthority,
  isDueForRenewal,
  renewAuthority,
  signAs,
} from '../../platform/certificates/authority.js';
import { SecretBox } from '../../platform/config/secret-box.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import type { AgentLink } from './agent-link.js';

export const CLUSTER_AUTHORITY_CONTEXT = 'cluster/authority';
/** Addresses that an agent is given to find the others through. */
const SEEDS = 16;
const DAY_MS = 86_400_000;
/** An agent asks for the next certificate after 30 days, so the API may be away for the other 60. */
const CERTIFICATE_VALID_MS = 90 * DAY_MS;
/** An agent that stays connected gets the chance to renew so often. */
export const WELCOME_EVERY_MS = DAY_MS;

/**
 * Lets agents find and trust each other: each gets a certificate of the cluster's authority and some addresses. From then on
 * they need nobody; what they know of each other comes back with their heartbeats.
 */
@Injectable()
export class ClusterMembers {
  constructor(
    private readonly database: Database,
    private readonly secrets: SecretBox,
  ) {}

  /** Runs at each connection, since the addresses of the other agents may have changed. */
  async welcome(link: AgentLink): Promise<void> {
    const { nodeId, nodeName } = link;
    const authority = await this.#authority();
    const authorityCertificate = authority.certificate;
    const { clusterMember } = this.database.unrestricted;
    const before = (await clusterMember.findUnique({ where: { nodeId } }))?.number ?? null;
    const { result } = await link.call('cluster.prepare', {
      authorityCertificate,
      number: before,
      nowMs: Date.now(),
    });
    const { address, certificateRequest, needsNumber } = result;
    const { number } = await this.database.system(async (tx) => {
      const counted = needsNumber
        ? await tx.clusterAuthority.update({ where: { id: 1 }, data: { lastNumber: { increment: 1 } } })
        : null;
      const update = { address, number: counted?.lastNumber };
      return tx.clusterMember.upsert({ where: { nodeId }, create: { nodeId, ...update }, update });
    });
    // An agent of a version without numbers does not renew either.
    const validMs = number === null ? undefined : CERTIFICATE_VALID_MS;
    const certificate =
      certificateRequest === null
        ? null
        : await signAs(authority, agentName(nodeName, number), certificateRequest, validMs);
    const others = await clusterMember.findMany({
      where: {
        nodeId: { not: nodeId },
        node: { lastSeenAt: { gt: new Date(Date.now() - NODE_DOWN_AFTER_MS) } },
      },
      select: { address: true },
      orderBy: { node: { lastSeenAt: 'desc' } },
      take: SEEDS,
    });
    const seeds = others.map((other) => other.address);
    await link.call('cluster.join', { authorityCertificate, certificate, seeds });
    const expiresAt =
      certificate === null ? result.expiresAtMs : new X509Certificate(certificate).validToDate;
    if (expiresAt !== undefined)
      await clusterMember.updateMany({
        where: { nodeId },
        data: { certificateExpiresAt: new Date(expiresAt) },
      });
  }

  async note(nodeId: string, known: readonly KnownNode[] | undefined): Promise<void> {
    if (known === undefined) return;
    await this.database.pool.query({
      name: 'heartbeat-known-nodes',
      text: 'UPDATE cluster_member SET known = $2, known_at = $3 WHERE node_id = $1',
      values: [nodeId, JSON.stringify(known), new Date()],
    });
  }

  async #authority(): Promise<Authority> {
    const { clusterAuthority } = this.database.unrestricted;
    let kept = await clusterAuthority.findUnique({ where: { id: 1 } });
    if (kept === null) {
      const { certificate, privateKey } = await createAuthority('cluster');
      // Another API process may be as far at the same time: the first one counts.
      await clusterAuthority.createMany({
        data: [{ certificate, key: this.secrets.seal(privateKey, CLUSTER_AUTHORITY_CONTEXT) }],
        skipDuplicates: true,
      });
      kept = await clusterAuthority.findUniqueOrThrow({ where: { id: 1 } });
    }
    const { certificate } = kept;
    const authority = { certificate, privateKey: this.secrets.open(kept.key, CLUSTER_AUTHORITY_CONTEXT) };
    if (!isDueForRenewal(authority, new Date())) return authority;
    const data = { certificate: await renewAuthority(authority, new Date()) };
    await clusterAuthority.updateMany({ where: { certificate }, data });
    return this.#authority();
  }
}

/** Agents drop their roster with the former authority, so their group is founded anew. */
export async function replaceClusterAuthority(
  tx: Transaction,
  id: number,
  secrets: SecretBox,
): Promise<void> {
  const { certificate, privateKey } = await createAuthority('cluster');
  const data = { certificate, key: secrets.seal(privateKey, CLUSTER_AUTHORITY_CONTEXT), ledAt: null };
  await tx.clusterAuthority.update({ where: { id }, data });
}
