import { X509Certificate } from 'node:crypto';
import { DrvsError, msg, pemBlocks } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { IS_BUSY } from '../../cluster/agents/node-slices.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import { Prisma } from '../../gen/client.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { signMember } from '../../platform/certificates/authority.js';
import { SecretBox } from '../../platform/config/secret-box.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { isPresent } from '../../platform/resources/parking.js';
import { findDrvm } from '../model/drvm-view.js';
import { openAuthority, replacementAuthority } from '../model/sealed-authority.js';
import { drvmRepository } from '../repositories/drvm.repository.js';
import { type SpecifiedDrvm, specifiedDrvm, specOf, WITH_SPEC } from '../specs/container-spec.js';
import { sendSpec } from '../specs/send-spec.js';

const CALL = { timeoutMs: 30_000 };

export const RotatedKeys = z.object({
  drvm: z.string(),
  fingerprint: z.string().describe('SHA-256 of the certificate of its new authority'),
});
export type RotatedKeys = z.infer<typeof RotatedKeys>;

/**
 * Replaces the authority of a DRVM and the keys of its containers while it runs:
 *
 *     all trust the next authority and the former ─▶ each gets a new key under the next ─▶ all trust the next alone
 *
 * Each step is in the ledger before a node gets it, and every node has confirmed it before the next begins. So any two containers
 * accept each other at any moment, and a rotation that was cut short is finished by asking for one again.
 */
@Injectable()
export class DrvmKeys {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
    private readonly secrets: SecretBox,
    private readonly links: AgentLinks,
  ) {}

  /** @throws DrvsError NodeUnreachable; StateConflict when something else changes the DRVM meanwhile */
  async rotate(actor: Actor, reference: string): Promise<RotatedKeys> {
    requirePermission(actor, 'node:write');
    const { id, name, tenantId } = await this.database.as(actor, (tx) => findDrvm(tx, reference));
    await this.audit.record(actor, 'drvm.rotate-keys.requested', `drvm/${name}`, tenantId, {});
    let drvm = await specifiedDrvm(this.database.unrestricted, id);
    const former = openAuthority(this.secrets, drvm).certificate;
    drvm = await this.#step(drvm, async (tx) => {
      if (pemBlocks(former).length > 1) return;
      await drvmRepository.setAuthority(tx, id, await replacementAuthority(this.secrets, id, former));
    });
    const { certificate: both, privateKey } = openAuthority(this.secrets, drvm);
    const certificate = (pemBlocks(both)[0] as string).trim();
    const signed = new Map<string, string>();
    for (const slice of drvm.slices.filter(isPresent)) {
      const { certificateRequest } = await this.links.call(slice.node, 'drvm.rekey', { drvmId: id }, CALL);
      signed.set(
        slice.id,
        await signMember({ certificate, privateKey }, id, slice.index, certificateRequest),
      );
    }
    drvm = await this.#step(drvm, async (tx) => {
      for (const [sliceId, own] of signed) {
        await sliceRepository.replaceCertificate(tx, sliceId, own);
      }
    });
    const fingerprint = new X509Certificate(certificate).fingerprint256;
    await this.#step(drvm, async (tx) => {
      await drvmRepository.setAuthority(tx, id, { authorityCertificate: certificate });
      await this.audit.append(tx, actor, 'drvm.rotate-keys', `drvm/${name}`, tenantId, { fingerprint });
    });
    return { drvm: name, fingerprint };
  }

  /** Changes the ledger, unless its certificates are others than `seen` by now, and has every node confirm it. */
  async #step(seen: SpecifiedDrvm, change: (tx: Transaction) => Promise<void>): Promise<SpecifiedDrvm> {
    const { id, name } = seen;
    const drvm = await this.database.system(async (tx) => {
      const read = () => tx.drvm.findUniqueOrThrow({ where: { id }, include: WITH_SPEC });
      const [row] = await tx.$queryRaw<
        { busy: boolean }[]
      >`SELECT ${Prisma.raw(IS_BUSY)} AS busy FROM drvm d WHERE d.id = ${id}::uuid FOR UPDATE`;
      if (row?.busy !== false || certificatesOf(await read()) !== certificatesOf(seen)) {
        throw new DrvsError(
          'StateConflict',
          msg`the keys of ${name} cannot be rotated while something else changes it`,
          {
            hint: 'The DRVM is not affected. Try again when its operation has ended.',
          },
        );
      }
      await change(tx);
      return read();
    });
    for (const { node, index } of drvm.slices.filter(isPresent)) {
      await sendSpec(this.database.unrestricted, drvm, index, (current) =>
        this.links.call(node, 'drvm.update', specOf(current, index), CALL),
      );
    }
    return drvm;
  }
}

const certificatesOf = ({ authorityCertificate, slices }: SpecifiedDrvm): string =>
  [authorityCertificate, ...slices.map(({ certificate }) => certificate)].join();
