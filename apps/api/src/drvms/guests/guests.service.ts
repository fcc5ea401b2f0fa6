import {
  capabilitiesOf,
  GuestAction,
  GuestRow,
  GuestSettings,
  requireFeature,
  SnapshotView,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { ContainerParams, ContainerResult } from '../../cluster/agents/agent-link.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database } from '../../platform/database/database.js';
import { requireAccess } from '../../platform/grants/drvm-access.js';
import { requireNothingUnderWay } from '../containers/change-records.js';
import { PrimaryService } from '../processes/primary.service.js';
import { drvmRepository } from '../state/drvm.repository.js';
import { findDrvm } from '../state/drvm-view.js';
import { SpecPush } from '../state/spec-push.js';
import { vmSpecOf } from '../state/vm-spec.js';

/** The guests of a `vm` DRVM, and the snapshots of their disks. Its primary keeps both. */
@Injectable()
export class GuestsService {
  constructor(
    private readonly primary: PrimaryService,
    private readonly audit: AuditService,
    private readonly database: Database,
    private readonly specs: SpecPush,
  ) {}

  async hasGuests(actor: Actor, drvm: string): Promise<boolean> {
    return capabilitiesOf((await this.primary.find(actor, drvm, 'view')).dvos).guests === true;
  }

  async list(actor: Actor, drvm: string): Promise<GuestRow[]> {
    requirePermission(actor, 'process:read');
    const found = await this.primary.find(actor, drvm, 'view');
    requireFeature(found.dvos, 'guests');
    return (await this.primary.call(found, 'guest.list', {})).result;
  }

  control(
    actor: Actor,
    drvm: string,
    guest: string,
    action: GuestAction,
    force?: boolean,
  ): Promise<GuestRow> {
    requirePermission(actor, 'process:write');
    if (action === 'reset') requirePermission(actor, 'file:write');
    return this.#change(actor, drvm, 'guest.control', { guest, action, ...(force && { force }) });
  }

  /** Whoever may stop the DRVM may change these. A shutdown that is under way keeps its limit. */
  async configure(actor: Actor, reference: string, settings: GuestSettings): Promise<GuestSettings> {
    requirePermission(actor, actor.role === 'member' ? 'drvm:read' : 'drvm:write');
    const { id, name, dvos, tenantId, slices } = await this.database.as(actor, async (tx) => {
      const drvm = await findDrvm(tx, reference);
      if (!drvm.isPrivate) requirePermission(actor, 'drvm:write');
      await requireAccess(tx, actor, drvm, 'manage');
      return drvm;
    });
    requireFeature(dvos, 'guests');
    await this.database.system(async (tx) => {
      await tx.$queryRaw`SELECT 1 FROM drvm WHERE id = ${id}::uuid FOR UPDATE`;
      await requireNothingUnderWay(tx, id, null);
      const drvm = await findDrvm(tx, id);
      const request = { ...(drvm.request as object), vm: { ...vmSpecOf(drvm), ...settings } };
      await drvmRepository.revise(tx, id, { request });
      await sliceRepository.renewSpecsOfDrvm(tx, id);
      await this.audit.append(tx, actor, 'guest.configure', `drvm/${name}`, tenantId, settings);
    });
    await Promise.all(slices.map(({ nodeId }) => this.specs.push(id, nodeId)));
    return settings;
  }

  async listSnapshots(actor: Actor, drvm: string): Promise<SnapshotView[]> {
    requirePermission(actor, 'file:read');
    const { result } = await this.primary.call(
      await this.primary.use(actor, drvm, 'view'),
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
    return { name: params.name, ...(await this.#change(actor, drvm, 'guest.snapshot', params)) };
  }

  async #change<M extends 'guest.control' | 'guest.snapshot'>(
    actor: Actor,
    drvm: string,
    method: M,
    params: ContainerParams<M>,
  ): Promise<ContainerResult<M>> {
    requireFeature((await this.primary.find(actor, drvm, 'use')).dvos, 'guests');
    const found = await this.primary.use(actor, drvm, 'use');
    // A guest that boots while a slice moves would take both places.
    await this.database.system((tx) => requireNothingUnderWay(tx, found.id, null));
    const call = async (): Promise<ContainerResult<M>> =>
      (await this.primary.call(found, method, params)).result;
    return this.audit.around(actor, method, `drvm/${found.name}`, found.tenantId, params, call);
  }
}
