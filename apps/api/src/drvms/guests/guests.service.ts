import {
  DrvsError,
  GuestAction,
  GuestRow,
  GuestSettings,
  type GuestSettingsChange,
  requireBooted,
  requireFeature,
  SnapshotView,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { ContainerParams } from '../../cluster/agents/agent-link.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database } from '../../platform/database/database.js';
import { requireAccess } from '../../platform/grants/drvm-access.js';
import { refuseSuspended } from '../lifecycle/suspension.js';
import { requireDefaultHardware } from '../model/drvm-image.js';
import { type DrvmRow, findDrvm, lockDrvm, onDrvm } from '../model/drvm-view.js';
import { vmSpecOf } from '../model/vm-spec.js';
import { checkedUserData } from '../placement/user-data.js';
import { PrimaryService } from '../processes/primary.service.js';
import { drvmRepository } from '../repositories/drvm.repository.js';
import { requireNothingUnderWay } from '../slice-changes/change-records.js';
import { SpecPush } from '../specs/spec-push.js';
import { GuestDisks } from './guest-disks.js';

/** The guests of a `vm` DRVM, and the snapshots of their disks. */
@Injectable()
export class GuestsService {
  constructor(
    private readonly primary: PrimaryService,
    private readonly audit: AuditService,
    private readonly database: Database,
    private readonly specs: SpecPush,
    private readonly disks: GuestDisks,
  ) {}

  async list(actor: Actor, drvm: string): Promise<GuestRow[]> {
    const found = await this.primary.authorize(actor, drvm, 'view');
    requireFeature(found.dvos, 'guests');
    return (await this.primary.call(found, 'guest.list', {})).result;
  }

  async control(
    actor: Actor,
    drvm: string,
    guest: string,
    action: GuestAction,
    force?: boolean,
  ): Promise<GuestRow> {
    requirePermission(actor, 'process:write');
    if (action === 'reset') requirePermission(actor, 'file:write');
    requireFeature((await this.primary.find(actor, drvm, 'use')).dvos, 'guests');
    const found = await this.primary.use(actor, drvm);
    const params = { guest, action, ...(force && { force }) };
    const row = await this.#change(
      actor,
      found,
      'guest.control',
      params,
      async () => (await this.primary.call(found, 'guest.control', params)).result,
    );
    // The audit log has the shutdown or the reset as done, whether or not the guest boots.
    requireBooted(row);
    return row;
  }

  /** Whoever may stop the DRVM may change these. A shutdown that is under way keeps its limit. */
  async configure(actor: Actor, reference: string, change: GuestSettingsChange): Promise<GuestSettings> {
    requirePermission(actor, actor.role === 'member' ? 'drvm:read' : 'drvm:write');
    const { id, name, dvos, image, tenantId, slices } = await this.database.as(actor, async (tx) => {
      const drvm = await findDrvm(tx, reference);
      if (!drvm.isPrivate) requirePermission(actor, 'drvm:write');
      await requireAccess(tx, actor, drvm, 'manage');
      return drvm;
    });
    requireFeature(dvos, 'guests');
    const { userData, ...settings } = change;
    if (image === null) requireDefaultHardware(settings);
    const vm = await this.database.system(async (tx) => {
      await lockDrvm(tx, id);
      await requireNothingUnderWay(tx, id, null);
      const drvm = await findDrvm(tx, id);
      const changed = {
        ...vmSpecOf(drvm),
        ...settings,
        ...(userData !== undefined && { userData: checkedUserData(userData) }),
      };
      await drvmRepository.reviseRequest(tx, id, 'vm', changed);
      await sliceRepository.renewSpecsOfDrvm(tx, id);
      await this.audit.append(tx, actor, 'guest.configure', `drvm/${name}`, tenantId, {
        ...settings,
        ...(userData !== undefined && { hasUserData: userData !== '' }),
      });
      return changed;
    });
    await this.specs.pushAll(slices);
    return GuestSettings.strip().parse(vm);
  }

  async listSnapshots(actor: Actor, drvm: string): Promise<SnapshotView[]> {
    requirePermission(actor, 'file:read');
    const result = await this.disks.call(
      await this.primary.find(actor, drvm, 'view'),
      'guest.listSnapshots',
      {},
    );
    return result.map((name) => ({ name }));
  }

  async changeSnapshot(
    actor: Actor,
    drvm: string,
    params: ContainerParams<'guest.snapshot'>,
  ): Promise<SnapshotView> {
    requirePermission(actor, 'file:write');
    let found = await this.primary.find(actor, drvm, 'use');
    // The saved memory of a guest belongs to its disk as that is now.
    if (found.suspendedAt !== null) found = await this.primary.use(actor, drvm);
    refuseSuspended(found);
    const call = (): Promise<object> =>
      this.disks.call(found, 'guest.snapshot', params).catch(async (error: unknown) => {
        // The first use of a DRVM on demand creates its disks.
        if (!found.onDemand || DrvsError.from(error).details?.reason !== 'never-booted') throw error;
        return this.disks.call(await this.primary.use(actor, drvm), 'guest.snapshot', params);
      });
    return { name: params.name, ...(await this.#change(actor, found, 'guest.snapshot', params, call)) };
  }

  async #change<T>(
    actor: Actor,
    drvm: DrvmRow,
    action: 'guest.control' | 'guest.snapshot',
    params: Record<string, string | boolean>,
    call: () => Promise<T>,
  ): Promise<T> {
    // A guest that boots while a slice moves would take both places.
    await this.database.system((tx) => requireNothingUnderWay(tx, drvm.id, null));
    return this.audit.around(actor, action, onDrvm(drvm), params, call);
  }
}
