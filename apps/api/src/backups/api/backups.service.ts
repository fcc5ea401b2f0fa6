import {
  type BackupView,
  capabilitiesOf,
  DrvsError,
  msg,
  type OperationView,
  type Page,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { BACKUP_KINDS, type BackupWork, CONTROL_PLANE } from '../../drvms/lifecycle/backup-work.js';
import { DrvmsService } from '../../drvms/lifecycle/drvms.service.js';
import { CHANGING_DRVM, type DrvmRow, findLockedDrvm, onDrvm } from '../../drvms/model/drvm-view.js';
import { requireNothingUnderWay } from '../../drvms/slice-changes/change-records.js';
import type { Backup, Prisma } from '../../gen/client.js';
import { type OperationRequest, OperationsService } from '../../operations/operations.service.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { keyset } from '../../platform/http/paging.js';
import { isId } from '../../platform/http/reference.js';
import { BackupCatalog, backupViewOf } from '../repository/backup-catalog.js';
import { Manifest } from '../repository/stored-backup.js';
import { requireAllNodes, requireFit } from '../steps/restore-checks.js';
import { requestTimeout } from './backup-repository.service.js';
import type { BackupQuery, NewBackup, RestoreRequest } from './backup-requests.js';
import { RestoreAsNew } from './restore-as-new.js';

type Work = Omit<OperationRequest, 'actor' | 'params'> & { params: BackupWork };

/** Lists backups and starts the operations on them. Row-level security shows a department only its own. */
@Injectable()
export class BackupsService {
  constructor(
    private readonly database: Database,
    private readonly catalog: BackupCatalog,
    private readonly drvms: DrvmsService,
    private readonly asNew: RestoreAsNew,
    private readonly operations: OperationsService,
    private readonly audit: AuditService,
  ) {}

  /** The newest first. */
  async list(actor: Actor, { drvm, kind, ...query }: BackupQuery): Promise<Page<BackupView>> {
    const page = keyset(query, 'id', 'desc', z.uuid());
    const conditions = [
      drvm === undefined ? {} : ofDrvm(drvm),
      kind === undefined ? {} : { drvmId: kind === 'drvm' ? { not: null } : null },
      page.where,
    ];
    return page.of(await this.#rows(actor, { AND: conditions }, page.args.take), backupViewOf);
  }

  async show(actor: Actor, id: string): Promise<BackupView> {
    return backupViewOf(await this.#find(actor, id));
  }

  async create(
    actor: Actor,
    { drvm: reference, verify }: NewBackup,
    purpose: Pick<BackupWork, 'isScheduled' | 'keptUntil' | 'finalFor'> = {},
  ): Promise<OperationView> {
    requirePermission(actor, reference === undefined ? 'setting:write' : 'drvm:write');
    const id = reference === undefined ? null : (await this.drvms.resolve(actor, reference)).id;
    return this.#start(actor, 'backup.create', async (tx) => {
      const drvm = id === null ? null : await lockForBackup(tx, id);
      await refuseSecondBackup(tx, id);
      const params = { verify, isScheduled: false, ...purpose, isControlPlane: drvm === null };
      if (drvm === null)
        return { kind: 'backup.create', subject: CONTROL_PLANE, tenantId: null, drvmId: null, params };
      return {
        kind: drvm.wantedState === 'stopped' ? 'drvm.backup' : 'backup.create',
        ...onDrvm(drvm),
        params,
      };
    });
  }

  verify(actor: Actor, id: string): Promise<OperationView> {
    return this.#startOn(actor, id, 'backup.verify', 'backup.verify');
  }

  remove(actor: Actor, id: string): Promise<OperationView> {
    return this.#startOn(actor, id, 'backup.prune', 'backup.delete');
  }

  /** Applies the retention of the schedule. */
  prune(actor: Actor, isScheduled = false): Promise<OperationView> {
    requirePermission(actor, 'setting:write');
    const work: Work = {
      kind: 'backup.prune',
      subject: 'backups',
      tenantId: null,
      drvmId: null,
      params: { isScheduled },
    };
    return this.#start(actor, 'backup.prune', async () => work);
  }

  /** In place, unless a new DRVM is described or the original no longer exists. */
  async restore(
    actor: Actor,
    id: string,
    { into, ifLost, ifNewest, ...overrides }: RestoreRequest,
  ): Promise<OperationView> {
    requirePermission(actor, 'drvm:write');
    const { isForeign, ...row } = await this.#find(actor, id);
    const manifest = Manifest.parse(row.manifest);
    const { drvm: original } = manifest;
    if (original === null) {
      throw new DrvsError('StateConflict', 'the control plane cannot be restored while it runs', {
        hint: msg`Restore it into a new data folder: \`./drvs up --data DIR --restore REPOSITORY --backup ${id}\`.`,
      });
    }
    if (ifNewest && !ifLost) await this.catalog.requireNewest(manifest, requestTimeout());
    const exists = (await this.database.unrestricted.drvm.count({ where: { id: original.id } })) > 0;
    if (into === undefined && !ifLost && (!exists || Object.keys(overrides).length > 0))
      return this.asNew.start(actor, manifest, overrides, isForeign);
    const target = await this.drvms.resolve(actor, into ?? original.id);
    // Whether its storage is lost is only known to the operation, which checks all this itself.
    if (!ifLost) {
      requireAllNodes(target);
      requireFit(manifest, target);
    }
    return this.#start(actor, 'backup.restore', async (tx) => {
      const drvm = await findLockedDrvm(tx, target.id);
      await requireNothingUnderWay(tx, drvm.id, null);
      return {
        kind: 'drvm.restore',
        ...onDrvm(drvm),
        params: { backup: id, ifLost: ifLost === true, ifNewest },
      };
    });
  }

  async #startOn(actor: Actor, id: string, kind: Work['kind'], action: string): Promise<OperationView> {
    requirePermission(actor, 'drvm:write');
    const backup = await this.#find(actor, id);
    return this.#start(actor, action, async (tx) => {
      const owner =
        backup.tenantId === null ? null : await tx.tenant.findUnique({ where: { id: backup.tenantId } });
      return {
        kind,
        subject: `backup/${backup.id}`,
        tenantId: owner?.id ?? null,
        drvmId: null,
        params: { backup: backup.id },
      };
    });
  }

  async #start(
    actor: Actor,
    action: string,
    workIn: (tx: Transaction) => Promise<Work>,
  ): Promise<OperationView> {
    const operationId = await this.database.system(async (tx) => {
      const work = await workIn(tx);
      const { id } = await this.operations.start(tx, { ...work, actor });
      await this.audit.append(tx, actor, action, work.subject, work.tenantId, {
        operation: id,
        ...work.params,
      });
      return id;
    });
    return this.operations.show(actor, operationId);
  }

  async #find(actor: Actor, id: string): Promise<Backup> {
    const [row] = isId(id) ? await this.#rows(actor, { id }, 1) : [];
    if (row) return row;
    throw new DrvsError('NotFound', msg`there is no backup ${id.slice(0, 64)}`, {
      hint: 'See `drvs backup list`.',
    });
  }

  async #rows(actor: Actor, where: Prisma.BackupWhereInput, take: number): Promise<Backup[]> {
    requirePermission(actor, 'drvm:read');
    await this.catalog.open(requestTimeout());
    return this.database.as(actor, (tx) => tx.backup.findMany({ where, orderBy: { id: 'desc' }, take }));
  }
}

function ofDrvm(reference: string): Prisma.BackupWhereInput {
  if (isId(reference)) return { drvmId: reference };
  const [tenant, drvm] = reference.includes('~') ? reference.split('~', 2) : [undefined, reference];
  return { tenant, drvm };
}

/** The backup of a running `linux` DRVM follows its primary, so it may be requested while a drain changes the slices. */
async function lockForBackup(tx: Transaction, id: string): Promise<DrvmRow> {
  const drvm = await findLockedDrvm(tx, id);
  const followsPrimary = drvm.wantedState === 'running' && capabilitiesOf(drvm.dvos).slurmJobs;
  const ownOperations = await tx.operation.count({ where: { drvmId: id, ...CHANGING_DRVM } });
  if (!followsPrimary || ownOperations > 0) await requireNothingUnderWay(tx, id, null);
  return drvm;
}

async function refuseSecondBackup(tx: Transaction, drvmId: string | null): Promise<void> {
  if (drvmId === null) await tx.$queryRaw`SELECT 1 FROM backup_state FOR UPDATE`;
  const other = await tx.operation.findFirst({
    where: { drvmId, kind: { in: BACKUP_KINDS }, state: { in: ['queued', 'running'] } },
  });
  if (other === null) return;
  throw new DrvsError('OperationUnderWay', msg`a backup of ${other.subject} is in progress`, {
    hint: msg`Wait for it: \`drvs op wait ${other.id}\`.`,
    details: { operation: other.id },
  });
}
