import { X509Certificate } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import { pemBlocks } from '@drvs/contracts';
import { liveListeners } from '../../platform/api-processes/api-processes.js';
import type { Transaction } from '../../platform/database/database.js';

/** Less than the 30 days at which ACME clients renew, so that a renewal that works raises no alarm. */
export const EXPIRY_WARNING_DAYS = 21;

export interface Expiry {
  kind: 'site' | 'api' | 'api-authority' | 'agent-authority' | 'node' | 'drvm';
  /** The API's host, the node, or `tenant/drvm`; empty for an authority of the cluster. */
  name: string;
  tenantId?: string;
  drvmId?: string;
  expiresAtMs: number;
}

const expiryOf = (pem: string): number =>
  Math.min(...pemBlocks(pem).map((block) => new X509Certificate(block).validToDate.getTime()));

/** Every certificate and authority in use. It reads tables that no tenant may: `tx` must be unrestricted. */
export async function certificateExpiries(tx: Transaction): Promise<Expiry[]> {
  const rows = await tx.$queryRaw<
    { kind: Expiry['kind']; name: string; pem: string | null; at: Date | null }[]
  >`
    SELECT 'api-authority' AS kind, '' AS name, certificate AS pem, NULL::timestamptz AS at FROM api_authority
    UNION ALL SELECT 'agent-authority', '', certificate, NULL FROM cluster_authority
    UNION ALL SELECT 'node', n.name, NULL, m.certificate_expires_at FROM cluster_member m JOIN node n ON n.id = m.node_id
      WHERE m.certificate_expires_at IS NOT NULL AND n.wanted_state <> 'off'`;
  return [
    ...(await ofApiProcesses(tx)),
    ...rows.map(({ kind, name, pem, at }) => ({ kind, name, expiresAtMs: at?.getTime() ?? expiryOf(pem!) })),
    ...(await ofDrvms(tx)),
  ];
}

async function ofApiProcesses(tx: Transaction): Promise<Expiry[]> {
  const byHost = Map.groupBy(await liveListeners(tx), ({ host }) => host);
  return [...byHost].flatMap(([name, listeners]) =>
    (['site', 'api'] as const).flatMap((kind) => {
      const ends = listeners.flatMap(
        (one) => (kind === 'site' ? one.siteExpiresAtMs : one.ownExpiresAtMs) ?? [],
      );
      return ends.length === 0 ? [] : { kind, name, expiresAtMs: Math.min(...ends) };
    }),
  );
}

/** By the digest of a DRVM's authority. Alerts ask every few seconds, and parsing thousands of certificates takes as long. */
let parsed = new Map<string, number | undefined>();

/** A container's certificate is signed after its authority and for as long, so the authority expires first. */
async function ofDrvms(tx: Transaction): Promise<Expiry[]> {
  const rows = await tx.$queryRaw<{ drvmId: string; tenantId: string; name: string; digest: string }[]>`
    SELECT d.id::text AS "drvmId", t.id::text AS "tenantId", t.name || '/' || d.name AS name,
      hashtextextended(d.authority_certificate, 0)::text AS digest
    FROM drvm d JOIN tenant t ON t.id = d.tenant_id WHERE d.authority_certificate IS NOT NULL`;
  const known = new Map(rows.map(({ digest }) => [digest, parsed.get(digest)]));
  const unknown = rows.filter(({ digest }) => known.get(digest) === undefined).map(({ drvmId }) => drvmId);
  const fresh =
    unknown.length === 0
      ? []
      : await tx.$queryRaw<{ digest: string; pem: string }[]>`
          SELECT hashtextextended(authority_certificate, 0)::text AS digest, authority_certificate AS pem
          FROM drvm WHERE id = ANY(${unknown}::uuid[]) AND authority_certificate IS NOT NULL`;
  for (const { digest, pem } of fresh) {
    known.set(digest, expiryOf(pem));
    // Heartbeats must be served meanwhile.
    await setImmediate();
  }
  parsed = known;
  return rows.flatMap(({ digest, ...drvm }) => {
    const expiresAtMs = known.get(digest);
    return expiresAtMs === undefined ? [] : { kind: 'drvm', ...drvm, expiresAtMs };
  });
}
