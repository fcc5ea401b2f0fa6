import { X509Certificate } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import type { Transaction } from '../../platform/database/database.js';

interface Expiry {
  /** Both null for the authority of the agents. */
  tenant: string | null;
  drvm: string | null;
  expiresAtMs: number;
}

/** For each DRVM, the earliest expiry among its authority and its containers. */
export async function certificateExpiries(tx: Transaction): Promise<Expiry[]> {
  const rows = await tx.$queryRaw<(Omit<Expiry, 'expiresAtMs'> & { certificates: string[] })[]>`
    SELECT t.name AS tenant, d.name AS drvm, d.authority_certificate
      || ARRAY(SELECT certificate FROM slice WHERE drvm_id = d.id AND certificate IS NOT NULL) AS certificates
    FROM drvm d JOIN tenant t ON t.id = d.tenant_id WHERE d.authority_certificate IS NOT NULL
    UNION ALL SELECT NULL, NULL, ARRAY[certificate] FROM cluster_authority`;
  const expiries: Expiry[] = [];
  for (const { certificates, ...owner } of rows) {
    const ends = certificates.map((pem) => new X509Certificate(pem).validToDate.getTime());
    expiries.push({ ...owner, expiresAtMs: Math.min(...ends) });
    // Thousands of certificates take seconds, and heartbeats must be served meanwhile.
    await setImmediate();
  }
  return expiries;
}
