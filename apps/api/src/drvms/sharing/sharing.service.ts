import {
  DEPARTMENT_PREFIX,
  DrvsError,
  type EventWords,
  msg,
  SHARE_ACCESS,
  type ShareAccess,
  type SharingView,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { findGroup } from '../../identity/groups/groups.service.js';
import { findTenant } from '../../identity/tenants/tenants.service.js';
import { findUsersOf } from '../../identity/users/department-users.js';
import { requireNotQuarantined } from '../../operations/quarantine-guard.js';
import { type Actor, actorLabel } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { aboutDrvm } from '../../platform/events/about-drvm.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { accessTo, administersDrvms, includeAdmitted } from '../../platform/grants/drvm-access.js';
import { peopleSettingsOf } from '../access/drvm-people.js';
import { OwnerReference } from '../model/drvm-owner.js';
import {
  type DrvmRow,
  findAccessibleDrvm,
  findDrvm,
  findLockedDrvm,
  findReachableDrvm,
} from '../model/drvm-view.js';
import { GROUP_PREFIX, granteeOf, WITH_GRANTEE } from '../model/recorded-shares.js';
import { drvmRepository } from '../repositories/drvm.repository.js';
import { shareRepository } from '../repositories/share.repository.js';
import { AdmissionsService, requireAdmissionAuthority } from './admissions.service.js';

/** More people than this are a group. */
export const MAX_SHARES = 200;

export const NewShare = z.strictObject({ access: z.enum(SHARE_ACCESS) });
export const Withdrawal = z.object({
  confirm: z
    .stringbool()
    .default(false)
    .describe('Withdraws a department although it has jobs or tasks in the DRVM'),
});
export const OwnerChange = z.strictObject({
  owner: OwnerReference.nullable().describe(
    'A user of its tenant. Null opens the DRVM to the whole tenant and removes its shares. That is refused for a linux DRVM with a shared account',
  ),
});

type Change = (tx: Transaction, drvm: DrvmRow) => Promise<EventWords>;

/** The owner of a DRVM, and the people, groups and departments with whom it is shared. */
@Injectable()
export class SharingService {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
    private readonly admissions: AdmissionsService,
  ) {}

  async show(actor: Actor, reference: string): Promise<SharingView> {
    requirePermission(actor, 'drvm:read');
    const sharing = await this.database.as(actor, async (tx) => {
      const drvm = await findReachableDrvm(tx, reference);
      await includeAdmitted(tx);
      return { ...(await sharingOf(tx, drvm)), access: (await accessTo(tx, actor, [drvm.id]))(drvm.id) };
    });
    return { ...sharing, course: await this.#courseOf(sharing.drvmId) };
  }

  /** Students do not see courses, so this is read without row-level security. */
  async #courseOf(drvmId: string): Promise<string | null> {
    const where = { seats: { some: { drvmId } } };
    return (
      (await this.database.unrestricted.course.findFirst({ where, select: { name: true } }))?.name ?? null
    );
  }

  /** Shares stay when the DRVM passes to another owner. */
  setOwner(
    actor: Actor,
    reference: string,
    owner: string | null,
    generation: number | null,
  ): Promise<SharingView> {
    requirePermission(actor, 'drvm:write');
    const by = actorLabel(actor);
    return this.#change(actor, reference, generation, async (tx, drvm) => {
      const { id, name, tenant } = drvm;
      if (owner === null) refuseOpeningOneAccount(drvm);
      else await requireNoDepartments(tx, drvm);
      const user = owner === null ? undefined : (await findUsersOf(tx, tenant, [owner], 'owner')).get(owner);
      await drvmRepository.setOwner(tx, id, user?.id ?? null);
      if (user === undefined) await shareRepository.remove(tx, { drvmId: id, tenantId: null });
      return user === undefined
        ? { kind: 'drvm.opened', text: `${by} opened ${name} to the whole department`, data: { by } }
        : {
            kind: 'drvm.owner-changed',
            text: `${by} gave ${name} to ${user.name}`,
            data: { by, owner: user.name },
          };
    });
  }

  /** Replaces the access of a grantee who has a share already. */
  share(
    actor: Actor,
    reference: string,
    grantee: string,
    access: ShareAccess,
    generation: number | null,
  ): Promise<SharingView> {
    const by = actorLabel(actor);
    return this.#change(actor, reference, generation, async (tx, drvm) => {
      const { name, share } = await findGrantee(tx, actor, drvm, grantee);
      if (share.tenantId) await this.admissions.admit(tx, drvm, share.tenantId, access);
      else if (!drvm.isPrivate) await requireEffectWhileOpen(tx, drvm, share, access);
      await refuseTeammate(tx, actor, name, share);
      await shareRepository.remove(tx, share);
      if ((await tx.drvmShare.count({ where: { drvmId: drvm.id } })) >= MAX_SHARES) {
        throw new DrvsError('StateConflict', msg`${drvm.name} has ${MAX_SHARES} shares, which is the limit`, {
          hint: 'Share it with a group instead.',
        });
      }
      await shareRepository.add(tx, [{ ...share, access }]);
      const text = `${by} shared ${drvm.name} with ${name} (${access})`;
      return { kind: 'drvm.shared', text, data: { by, grantee: name, access } };
    });
  }

  /** @param isConfirmed withdraws a department although it has work in the DRVM */
  async unshare(
    actor: Actor,
    reference: string,
    grantee: string,
    generation: number | null,
    isConfirmed = false,
  ): Promise<SharingView> {
    if (grantee.startsWith(DEPARTMENT_PREFIX) && !isConfirmed) {
      requireAdmissionAuthority(actor);
      await this.admissions.requireNoWork(actor, reference, grantee.slice(DEPARTMENT_PREFIX.length));
    }
    const by = actorLabel(actor);
    return this.#change(actor, reference, generation, async (tx, drvm) => {
      const { name, share } = await findGrantee(tx, actor, drvm, grantee);
      await refuseTeammate(tx, actor, name, share);
      if ((await shareRepository.remove(tx, share)) === 0) {
        throw new DrvsError('NotFound', msg`${drvm.name} is not shared with ${name}`, {
          hint: msg`See \`drvs drvm shares ${drvm.name}\`: the access may come from a group.`,
        });
      }
      if (share.tenantId) await this.admissions.noteWithdrawal(tx, drvm);
      const text = `${by} stopped sharing ${drvm.name} with ${name}`;
      return { kind: 'drvm.unshared', text, data: { by, grantee: name } };
    });
  }

  async #change(
    actor: Actor,
    reference: string,
    generation: number | null,
    change: Change,
  ): Promise<SharingView> {
    requirePermission(actor, 'drvm:read');
    const { id } = await findAccessibleDrvm(this.database, actor, reference, 'manage');
    const sharing = await this.database.system(async (tx) => {
      const drvm = await findLockedDrvm(tx, id, generation);
      // The adoption would overwrite the change.
      await requireNotQuarantined(tx, id);
      const words = await change(tx, drvm);
      await drvmRepository.revise(tx, id);
      await recordEvent(tx, { ...aboutDrvm(drvm), ...words });
      await this.audit.append(tx, actor, words.kind, `drvm/${drvm.name}`, drvm.tenantId, words.data ?? {});
      return sharingOf(tx, await findDrvm(tx, id));
    });
    // The actor may just have given up its own access.
    const access = await this.database.as(actor, (tx) => accessTo(tx, actor, [id]));
    return { ...sharing, access: access(id), course: await this.#courseOf(id) };
  }
}

/** Lets people manage DRVMs. A share that exists stays as it is. */
export async function addManagers(
  tx: Transaction,
  shares: readonly { drvmId: string; userId: string }[],
): Promise<void> {
  if (shares.length === 0) return;
  const data = shares.map((share) => ({ ...share, access: 'manage' }));
  await shareRepository.add(tx, data);
}

/** @param grantee a user's name or id, `group:NAME` or `department:NAME` */
async function findGrantee(tx: Transaction, actor: Actor, { id: drvmId, tenant }: DrvmRow, grantee: string) {
  if (grantee.startsWith(DEPARTMENT_PREFIX)) {
    requireAdmissionAuthority(actor);
    const { id, name } = await findTenant(tx, grantee.slice(DEPARTMENT_PREFIX.length));
    return { name: DEPARTMENT_PREFIX + name, share: { drvmId, tenantId: id } };
  }
  if (grantee.startsWith(GROUP_PREFIX)) {
    const group = await findGroup(tx, `${tenant.name}~${grantee.slice(GROUP_PREFIX.length)}`);
    return { name: GROUP_PREFIX + group.name, share: { drvmId, groupId: group.id } };
  }
  const user = (await findUsersOf(tx, tenant, [grantee], 'grantee')).get(grantee)!;
  return { name: user.name, share: { drvmId, userId: user.id } };
}

async function sharingOf(tx: Transaction, drvm: DrvmRow): Promise<Omit<SharingView, 'access' | 'course'>> {
  const rows = await tx.drvmShare.findMany({ where: { drvmId: drvm.id }, include: WITH_GRANTEE });
  const shares = rows.map((row) => ({ grantee: granteeOf(row), access: row.access as ShareAccess }));
  return {
    drvm: drvm.name,
    drvmId: drvm.id,
    owner: drvm.owner?.name ?? null,
    isPrivate: drvm.isPrivate,
    shares: shares.sort((a, b) => a.grantee.localeCompare(b.grantee)),
    generation: drvm.generation,
  };
}

async function requireNoDepartments(tx: Transaction, { id, name }: DrvmRow): Promise<void> {
  if ((await tx.drvmShare.count({ where: { drvmId: id, tenantId: { not: null } } })) === 0) return;
  throw new DrvsError(
    'StateConflict',
    msg`${name} is open to other departments, so it cannot have an owner`,
    {
      field: 'owner',
      hint: 'Ask a supra-administrator to withdraw them first.',
    },
  );
}

/** Every member would work in the owner's account, with the owner's keys and jobs. */
function refuseOpeningOneAccount({ name, dvos, isPrivate, request }: DrvmRow): void {
  if (!isPrivate || dvos !== 'linux' || peopleSettingsOf(request).accounts) return;
  throw new DrvsError(
    'StateConflict',
    msg`${name} has one account, so the whole department would get its owner's files and jobs`,
    {
      field: 'owner',
      hint: msg`Share it with chosen people (\`drvs drvm share ${name} USER\`), or create a DRVM without an owner, which gives each person a private home.`,
    },
  );
}

/** The shares of a DRVM without an owner only admit restricted members, and no member manages it. */
async function requireEffectWhileOpen(
  tx: Transaction,
  { name }: DrvmRow,
  { userId }: { userId?: string },
  access: ShareAccess,
): Promise<void> {
  const hint = msg`Give it an owner first: \`drvs drvm owner ${name} USER\`.`;
  if (access === 'manage')
    throw new DrvsError('StateConflict', msg`${name} has no owner, so only administrators manage it`, {
      hint,
    });
  if (userId && (await tx.user.count({ where: { id: userId, role: 'member', restricted: true } })) === 0)
    throw new DrvsError('StateConflict', msg`${name} has no owner, so the whole department can use it`, {
      hint,
    });
}

/** A team's shares come from its course. */
async function refuseTeammate(
  tx: Transaction,
  actor: Actor,
  name: string,
  { drvmId, userId }: { drvmId: string; userId?: string },
): Promise<void> {
  if (
    userId === undefined ||
    administersDrvms(actor) ||
    (await tx.courseMember.count({ where: { userId, seat: { drvmId } } })) === 0
  )
    return;
  throw new DrvsError(
    'NotAllowed',
    msg`${name} is in the team of this DRVM, so you cannot change their access`,
    { hint: 'Ask a teacher of the course.' },
  );
}
