import { valueOr } from '@drvs/contracts';
import { CLUSTER_AUTHORITY_CONTEXT, replaceClusterAuthority } from '../../cluster/agents/cluster-members.js';
import { powerRepository } from '../../cluster/power/power.repository.js';
import { secretContext } from '../../cluster/power/power-config.js';
import { authorityContext, replacementAuthority } from '../../drvms/model/sealed-authority.js';
import { drvmRepository } from '../../drvms/repositories/drvm.repository.js';
import { totpContext } from '../../identity/auth/second-factor.js';
import { NO_TOTP, userRepository } from '../../identity/auth/user.repository.js';
import { ltiRepository } from '../../lti/lti.repository.js';
import { newPlatformKey, platformKeyContext } from '../../lti/platform-key.js';
import { webhookRepository } from '../../monitoring/webhooks/webhook.repository.js';
import { webhookSecretContext } from '../../monitoring/webhooks/webhooks.service.js';
import { newSecret } from '../../platform/access/secrets.js';
import type { SecretBox } from '../../platform/config/secret-box.js';
import type { Transaction } from '../../platform/database/database.js';
import { settingRepository } from '../../platform/settings/setting.repository.js';
import { API_AUTHORITY_CONTEXT, replaceApiAuthority } from '../../platform/tls/api-authority.js';

export interface SealedValue {
  context: string;
  sealed: Uint8Array;
  /** What an operator has to do once it is replaced. */
  action?: string;
  /** Generates it anew under this secret, or removes it where only an operator knows it. */
  replace(secrets: SecretBox): Promise<unknown>;
}

export function opens(
  secrets: SecretBox | null,
  { sealed, context }: Pick<SealedValue, 'sealed' | 'context'>,
): boolean {
  return valueOr(() => secrets?.open(sealed, context) !== undefined, false);
}

/** Everything lasting that the database keeps under the installation's secret. */
export async function sealedValues(tx: Transaction): Promise<SealedValue[]> {
  return [...(await authorities(tx)), ...(await credentials(tx))];
}

async function authorities(tx: Transaction): Promise<SealedValue[]> {
  const values: SealedValue[] = [];
  for (const { id, key } of await tx.clusterAuthority.findMany()) {
    values.push({
      context: CLUSTER_AUTHORITY_CONTEXT,
      sealed: key,
      replace: (secrets) => replaceClusterAuthority(tx, id, secrets),
    });
  }
  for (const { key } of await tx.apiAuthority.findMany()) {
    values.push({
      context: API_AUTHORITY_CONTEXT,
      sealed: key,
      action:
        'the TLS authority is new: give the fingerprint from `drvs authority` to each agent (DRVS_API_FINGERPRINT) and to `drvs login`',
      replace: (secrets) => replaceApiAuthority(tx, secrets),
    });
  }
  for (const { id, authorityKey, authorityCertificate } of await tx.drvm.findMany()) {
    if (authorityKey === null || authorityCertificate === null) continue;
    values.push({
      context: authorityContext(id),
      sealed: authorityKey,
      replace: async (secrets) =>
        drvmRepository.setAuthority(tx, id, await replacementAuthority(secrets, id, authorityCertificate)),
    });
  }
  return values;
}

async function credentials(tx: Transaction): Promise<SealedValue[]> {
  const values: SealedValue[] = [];
  for (const { id, secret } of await tx.webhook.findMany()) {
    const context = webhookSecretContext(id);
    const lastError = 'its signing secret was lost: create the webhook again';
    values.push({
      context,
      sealed: secret,
      action: `webhook ${id} is disabled: create it again with \`drvs webhook create\``,
      replace: (secrets) =>
        webhookRepository.update(tx, id, {
          enabled: false,
          lastError,
          secret: secrets.seal(Buffer.from(newSecret()), context),
        }),
    });
  }
  for (const { nodeId, secret, node } of await tx.nodePower.findMany({
    include: { node: { select: { name: true } } },
  })) {
    if (secret === null) continue;
    values.push({
      context: secretContext(nodeId),
      sealed: secret,
      action: `the power driver of ${node.name} needs its password again: \`drvs node power set ${node.name}\``,
      replace: () => powerRepository.clearSecret(tx, nodeId),
    });
  }
  for (const { id, name, totpSecret } of await tx.user.findMany({ where: { totpSecret: { not: null } } })) {
    values.push({
      context: totpContext(id),
      sealed: totpSecret!,
      action: `${name} must set up two-factor authentication again`,
      replace: () => userRepository.setTotp(tx, id, NO_TOTP),
    });
  }
  for (const { id, privateKey } of await tx.ltiPlatform.findMany()) {
    values.push({
      context: platformKeyContext(id),
      sealed: privateKey,
      replace: async (secrets) => ltiRepository.changePlatform(tx, id, await newPlatformKey(secrets, id)),
    });
  }
  for (const { key, value } of await tx.setting.findMany()) {
    const { sealed } = (value ?? {}) as { sealed?: unknown };
    if (typeof sealed !== 'string') continue;
    values.push({
      context: `setting/${key}`,
      sealed: Buffer.from(sealed, 'base64'),
      action: `the setting ${key} is reset to its default: \`drvs setting set ${key}\``,
      replace: () => settingRepository.remove(tx, key),
    });
  }
  return values;
}
