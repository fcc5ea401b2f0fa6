import { DrvsError, type EventWords, type LeaseView, msg } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import type { z } from 'zod';
import type { Lease } from '../../gen/client.js';
import { type Actor, actorLabel } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { aboutDrvm } from '../../platform/events/about-drvm.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { requireGeneration } from '../../platform/http/etag.js';
import { type DrvmRow, findDrvm, lockDrvm } from '../model/drvm-view.js';
import { deletionTimeOf, marksBehind } from '../model/lease-warnings.js';
import {
  changedTerms,
  hasEnd,
  keepAndIdleColumns,
  type LeaseExtension,
  type LeaseTerms,
  leaseColumns,
} from '../placement/lease-request.js';
import { leaseRepository } from '../repositories/lease.repository.js';

const MAX_EXTENSIONS = 1_000;

/** For how long DRVMs may be had. */
@Injectable()
export class LeasesService {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
  ) {}

  async show(actor: Actor, reference: string): Promise<LeaseView> {
    requirePermission(actor, 'drvm:read');
    return this.database.as(actor, async (tx) => {
      const drvm = await findDrvm(tx, reference);
      const lease = await tx.lease.findUnique({ where: { drvmId: drvm.id } });
      if (!lease) throw noLease(drvm.name);
      return leaseViewOf(lease, drvm);
    });
  }

  /** Gives it a lease, or changes the terms that are mentioned. With a new end, one that had ended goes on. */
  async set(
    actor: Actor,
    reference: string,
    change: LeaseTerms,
    generation: number | null,
  ): Promise<LeaseView> {
    const lease = await this.#change(actor, reference, generation, async (tx, drvm, before) => {
      const now = new Date();
      const terms = before ? changedTerms(keptTermsOf(before), change) : change;
      if (terms.startsAt !== undefined && Date.parse(terms.startsAt) > now.getTime()) {
        throw new DrvsError('InvalidInput', msg`${drvm.name} already exists: its lease begins now`, {
          field: 'startsAt',
          hint: 'Leave startsAt out.',
        });
      }
      if (before && !hasEnd(terms)) {
        await leaseRepository.revise(tx, drvm.id, keepAndIdleColumns(terms));
        const until = before.endsAt.toISOString();
        return {
          kind: 'lease.set',
          text: `changed the terms of the lease of ${drvm.name}; its end stays ${until}`,
          data: { by: actorLabel(actor), until },
        };
      }
      const columns = leaseColumns(terms, now);
      if (columns.endsAt <= now) {
        throw new DrvsError('InvalidInput', 'the lease would have ended already', { field: 'endsAt' });
      }
      const startsAt = before?.startsAt ?? columns.startsAt;
      await leaseRepository.set(tx, { drvmId: drvm.id, tenantId: drvm.tenantId, ...columns }, startsAt);
      const until = columns.endsAt.toISOString();
      return {
        kind: 'lease.set',
        text: `gave ${drvm.name} a lease until ${until}`,
        data: { by: actorLabel(actor), until },
      };
    });
    return lease!;
  }

  /** From its end, or from now if that has passed: the DRVM may then be started again. */
  async extend(
    actor: Actor,
    reference: string,
    { bySeconds }: z.infer<typeof LeaseExtension>,
    generation: number | null,
  ): Promise<LeaseView> {
    const lease = await this.#change(actor, reference, generation, async (tx, drvm, before) => {
      if (!before) throw noLease(drvm.name);
      if (before.extensions >= MAX_EXTENSIONS) {
        throw new DrvsError(
          'StateConflict',
          msg`the lease of ${drvm.name} was extended ${before.extensions} times`,
          {
            hint: 'Give it a new lease.',
          },
        );
      }
      const endsAt = new Date(Math.max(before.endsAt.getTime(), Date.now()) + bySeconds * 1000);
      await leaseRepository.extend(tx, drvm.id, endsAt, marksBehind((endsAt.getTime() - Date.now()) / 1000));
      return {
        kind: 'lease.extended',
        text: `extended the lease of ${drvm.name} until ${endsAt.toISOString()}`,
        data: { by: actorLabel(actor), until: endsAt.toISOString() },
      };
    });
    return lease!;
  }

  /** It may then be had without end. */
  async remove(actor: Actor, reference: string, generation: number | null): Promise<void> {
    await this.#change(actor, reference, generation, async (tx, drvm, before) => {
      if (!before) throw noLease(drvm.name);
      await leaseRepository.remove(tx, drvm.id);
      const text = `removed the lease of ${drvm.name}: the DRVM no longer expires`;
      return { kind: 'lease.removed', text, data: { by: actorLabel(actor) } };
    });
  }

  async #change(
    actor: Actor,
    reference: string,
    generation: number | null,
    change: (tx: Transaction, drvm: DrvmRow, before: Lease | null) => Promise<EventWords>,
  ): Promise<LeaseView | null> {
    requirePermission(actor, 'drvm:write');
    return this.database.as(actor, async (tx) => {
      const drvm = await findDrvm(tx, reference);
      await lockUnlessDeleted(tx, drvm);
      const before = await tx.lease.findUnique({ where: { drvmId: drvm.id } });
      if (before) requireGeneration(`the lease of ${drvm.name}`, generation, before.generation);
      const words = await change(tx, drvm, before);
      await recordEvent(tx, { ...words, ...aboutDrvm(drvm), text: `${actorLabel(actor)} ${words.text}` });
      await this.audit.append(tx, actor, words.kind, `drvm/${drvm.name}`, drvm.tenantId, {});
      const after = await tx.lease.findUnique({ where: { drvmId: drvm.id } });
      return after && leaseViewOf(after, drvm);
    });
  }
}

/** A change of the lease would seem to save a DRVM whose deletion has begun. */
async function lockUnlessDeleted(tx: Transaction, { id, name }: DrvmRow): Promise<void> {
  await lockDrvm(tx, id);
  if ((await tx.operation.count({ where: { drvmId: id, kind: 'drvm.delete', endedAt: null } })) === 0) return;
  throw new DrvsError('StateConflict', msg`${name} is being deleted`, { hint: 'See `drvs backup list`.' });
}

const keptTermsOf = ({ keepSeconds, idleAction, idleAfterSeconds }: Lease): LeaseTerms => ({
  keepSeconds,
  idleAction: (idleAction as LeaseView['idleAction']) ?? undefined,
  idleAfterSeconds: idleAfterSeconds ?? undefined,
});

function leaseViewOf(lease: Lease, drvm: { id: string; name: string; tenant: { name: string } }): LeaseView {
  const { endedAt, keepSeconds, isHeld } = lease;
  return {
    drvm: drvm.name,
    drvmId: drvm.id,
    tenant: drvm.tenant.name,
    state: lease.state === 'ended' ? 'ended' : 'active',
    startsAt: lease.startsAt.toISOString(),
    endsAt: lease.endsAt.toISOString(),
    filesUntil: endedAt === null || isHeld ? null : deletionTimeOf(endedAt, lease).toISOString(),
    keptBecause: (endedAt && lease.keptBecause) ?? undefined,
    isHeld,
    keepSeconds,
    idleAction: lease.idleAction as LeaseView['idleAction'],
    idleAfterSeconds: lease.idleAfterSeconds,
    idleSince: lease.idleSince?.toISOString() ?? null,
    extensions: lease.extensions,
    generation: lease.generation,
  };
}

function noLease(name: string): DrvsError {
  return new DrvsError('NotFound', msg`${name} has no lease: it does not expire`, {
    hint: msg`Give it one: \`drvs drvm lease ${name} --for 30d\`.`,
  });
}
