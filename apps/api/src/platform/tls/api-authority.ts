import { createHash, X509Certificate } from 'node:crypto';
import type { AuthorityView } from '@drvs/contracts';
import { Inject, Injectable } from '@nestjs/common';
import {
  type Authority,
  createAuthority,
  isDueForRenewal,
  renewAuthority,
} from '../certificates/authority.js';
import { CONFIG, type Config } from '../config/config.js';
import { SecretBox } from '../config/secret-box.js';
import { Database, type Transaction } from '../database/database.js';

export const API_AUTHORITY_CONTEXT = 'api/authority';

/** The authority that signs the certificates of all API processes, and nothing else. The first process with TLS creates it. */
@Injectable()
export class ApiAuthority {
  constructor(
    private readonly database: Database,
    private readonly secrets: SecretBox,
    @Inject(CONFIG) private readonly config: Config,
  ) {}

  /** Null without TLS. */
  async view(): Promise<AuthorityView | null> {
    if (this.config.tls === null) return null;
    const { certificate } = await this.current();
    const { publicKey, validToDate } = new X509Certificate(certificate);
    const digest = createHash('sha256').update(publicKey.export({ type: 'spki', format: 'der' }));
    return {
      fingerprint: `sha256:${digest.digest('hex')}`,
      certificate,
      expiresAt: validToDate.toISOString(),
    };
  }

  async fingerprint(): Promise<string | null> {
    return (await this.view())?.fingerprint ?? null;
  }

  /** Creates or renews it when that is due. Of processes that do so at once, the first one counts. */
  async current(now = new Date()): Promise<Authority> {
    const { apiAuthority } = this.database.unrestricted;
    const kept = await apiAuthority.findFirst();
    if (kept === null) {
      await apiAuthority.createMany({ data: [await newRow(this.secrets)], skipDuplicates: true });
      return this.current(now);
    }
    const { certificate } = kept;
    const authority = { certificate, privateKey: this.secrets.open(kept.key, API_AUTHORITY_CONTEXT) };
    if (!isDueForRenewal(authority, now)) return authority;
    const data = { certificate: await renewAuthority(authority, now) };
    await apiAuthority.updateMany({ where: { certificate }, data });
    return this.current(now);
  }
}

async function newRow(secrets: SecretBox): Promise<{ certificate: string; key: Uint8Array<ArrayBuffer> }> {
  // Browsers distinguish the authorities of several clusters by name.
  const { certificate, privateKey } = await createAuthority(`api-${crypto.randomUUID().slice(0, 8)}`);
  return { certificate, key: secrets.seal(privateKey, API_AUTHORITY_CONTEXT) };
}

export async function replaceApiAuthority(tx: Transaction, secrets: SecretBox): Promise<void> {
  await tx.apiAuthority.updateMany({ data: await newRow(secrets) });
}
