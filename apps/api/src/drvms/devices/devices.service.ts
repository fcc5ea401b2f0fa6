import { setTimeout as sleep } from 'node:timers/promises';
import { type DeviceMoveView, type DeviceView, DrvsError, msg } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { Injectable } from '@nestjs/common';
import type { z } from 'zod';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { setDeviceReserved } from '../../cluster/nodes/found-devices.js';
import type { DeviceQuery } from '../../cluster/nodes/inventory-request.js';
import { requireDeviceQuota } from '../../identity/tenants/device-quota.js';
import { type Actor, actorLabel } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { lockTenant } from '../../platform/database/lock-tenant.js';
import { DEVICE_NOT_TO_BE_HAD, sqlState, UNIQUE_VIOLATION } from '../../platform/database/sql-state.js';
import { aboutDrvm } from '../../platform/events/about-drvm.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { requireGeneration } from '../../platform/http/etag.js';
import { isId } from '../../platform/http/reference.js';
import { findDrvm } from '../model/drvm-view.js';
import { deviceRepository } from '../repositories/device.repository.js';
import { givenOf } from '../specs/container-spec.js';
import { SpecPush } from '../specs/spec-push.js';

const WITH_HOLDER = {
  node: { select: { name: true } },
  allocation: { include: { drvm: { select: { name: true, tenant: { select: { name: true } } } } } },
} as const;
type DeviceRow = NonNullable<Awaited<ReturnType<typeof findDevice>>>;
/** Devices listed at most. */
const DEVICES_LISTED = 5_000;
/** A request to move a disk gets its response after so long, done or not. */
const MAX_MOVE_WAIT_MS = 5_000;
const MOVE_POLL_MS = 100;

/** Devices of nodes, each given to one DRVM at most. */
@Injectable()
export class DevicesService {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
    private readonly specs: SpecPush,
    private readonly links: AgentLinks,
  ) {}

  /** A department sees those that its own DRVMs hold. */
  async list(actor: Actor, { node, drvm, type }: z.infer<typeof DeviceQuery>): Promise<DeviceView[]> {
    requirePermission(actor, 'node:read');
    return this.database.as(actor, async (tx) => {
      const holder = drvm === undefined ? undefined : (await findDrvm(tx, drvm)).id;
      const rows = await tx.providedDevice.findMany({
        where: {
          type,
          ...(node === undefined ? {} : isId(node) ? { nodeId: node } : { node: { name: node } }),
          ...(holder === undefined ? {} : { allocation: { drvmId: holder } }),
        },
        include: WITH_HOLDER,
        orderBy: [{ node: { name: 'asc' } }, { key: 'asc' }],
        take: DEVICES_LISTED,
      });
      return rows.map(deviceViewOf);
    });
  }

  /** Takes a device out of service, or puts it into service. Whoever has it keeps it until it is detached. */
  async change(
    actor: Actor,
    reference: string,
    { reserved }: { reserved: number },
    generation: number | null,
  ): Promise<DeviceView> {
    requirePermission(actor, 'node:write');
    return this.database.system(async (tx) => {
      const before = await requireDevice(tx, reference);
      await tx.$queryRaw`SELECT 1 FROM device WHERE id = ${before.id}::uuid FOR UPDATE`;
      const device = await requireDevice(tx, before.id);
      requireGeneration(`the device ${reference}`, generation, device.generation);
      await setDeviceReserved(tx, device.id, reserved);
      const what = `${device.node.name}/${device.key}`;
      const text = `${actorLabel(actor)} ${reserved > 0 ? `took ${what} out of service` : `put ${what} into service`}`;
      await recordEvent(tx, {
        kind: 'device.service',
        nodeId: device.nodeId,
        node: device.node.name,
        text,
        data: { by: actorLabel(actor), device: what, state: reserved > 0 ? 'out' : 'in' },
      });
      await this.audit.append(tx, actor, 'device.service', `device/${what}`, null, { reserved });
      return deviceViewOf(await requireDevice(tx, device.id));
    });
  }

  /** Gives it to a DRVM that has a slice on the device's node, also while it runs. */
  async attach(actor: Actor, drvmReference: string, reference: string): Promise<DeviceView> {
    requirePermission(actor, 'drvm:write');
    const { id } = await this.database.as(actor, (tx) => findDrvm(tx, drvmReference));
    try {
      const given = await this.database.system(async (tx) => {
        const drvm = await findDrvm(tx, id);
        await lockTenant(tx, drvm.tenantId);
        const device = await requireDevice(tx, reference);
        if (device.allocation?.drvmId === drvm.id) return deviceViewOf(device);
        if (!drvm.slices.some(({ nodeId }) => nodeId === device.nodeId)) {
          throw new DrvsError('StateConflict', msg`${drvm.name} has no slice on ${device.node.name}`, {
            hint: msg`A device serves the slice on its own node: ${drvm.slices.map(({ node }) => node.name).join(', ')}.`,
          });
        }
        await requireDeviceQuota(tx, drvm.tenantId, { [device.type]: 1 });
        const { id: deviceId, nodeId } = device;
        await deviceRepository.attach(tx, { deviceId, nodeId, drvmId: drvm.id, tenantId: drvm.tenantId });
        await this.#record(tx, actor, 'device.attached', drvm, device);
        return deviceViewOf(await requireDevice(tx, device.id));
      });
      await this.specs.push(id, given.nodeId);
      return given;
    } catch (error) {
      const state = sqlState(error);
      if (state !== UNIQUE_VIOLATION && state !== DEVICE_NOT_TO_BE_HAD) throw error;
      const why =
        state === UNIQUE_VIOLATION ? msg`attached to another DRVM` : msg`out of service, or no longer found`;
      throw new DrvsError('StateConflict', msg`the device ${reference} is ${why}`, {
        hint: 'See `drvs device list`; detach it there first, or put it into service.',
        cause: error,
      });
    }
  }

  async detach(actor: Actor, drvmReference: string, reference: string): Promise<DeviceView> {
    requirePermission(actor, 'drvm:write');
    const { id } = await this.database.as(actor, (tx) => findDrvm(tx, drvmReference));
    const taken = await this.database.system(async (tx) => {
      const drvm = await findDrvm(tx, id);
      const device = await requireDevice(tx, reference);
      if (!(await deviceRepository.detach(tx, { deviceId: device.id, drvmId: drvm.id })))
        throw notAttached(drvm, reference);
      await this.#record(tx, actor, 'device.detached', drvm, device);
      return deviceViewOf({ ...device, allocation: null, generation: device.generation + 1 });
    });
    await this.specs.push(id, taken.nodeId);
    return taken;
  }

  /**
   * Lets one of its devices go on with one of another node; the old one is free then. A disk is copied first, which goes on by
   * itself: asked again, it says how far it is.
   */
  async move(actor: Actor, drvmReference: string, reference: string, to: string): Promise<DeviceMoveView> {
    requirePermission(actor, 'drvm:write');
    const { id } = await this.database.as(actor, (tx) => findDrvm(tx, drvmReference));
    const { drvm, from, onto } = await this.database.system(async (tx) => ({
      drvm: await findDrvm(tx, id),
      from: await requireDevice(tx, reference),
      onto: await requireDevice(tx, to),
    }));
    if (from.allocation?.drvmId !== id) throw notAttached(drvm, reference);
    const [source, target] = [movableOf(from), movableOf(onto)];
    if (from.type !== onto.type) {
      throw new DrvsError('InvalidInput', msg`${to} is of another type than ${reference}`, {
        field: 'to',
        hint: msg`Choose a device of type ${from.type}.`,
      });
    }
    if (target.sizeBytes < source.sizeBytes) {
      throw new DrvsError('InvalidInput', msg`${to} is smaller than ${reference}`, {
        field: 'to',
        hint: msg`Choose one of ${source.sizeBytes} bytes at least.`,
      });
    }
    const device = await this.attach(actor, id, onto.id);
    const primary = drvm.slices.find(({ index }) => index === drvm.homeIndex)!.node;
    const deadline = new Deadline(MAX_MOVE_WAIT_MS);
    for (;;) {
      const progress = await this.links
        .callContainer(primary, id, 'device.move', { from: source.name, to: target.name })
        .then(({ result }) => result)
        .catch((error: unknown) => {
          // It was attached just now, and the primary does not know it yet.
          if (DrvsError.from(error).code !== 'NotFound' || deadline.hasPassed) throw error;
          return { copiedBytes: 0, sizeBytes: source.sizeBytes, isDone: false };
        });
      if (progress.isDone) await this.detach(actor, id, from.id);
      if (progress.isDone || deadline.hasPassed) return { device, ...progress };
      await sleep(MOVE_POLL_MS);
    }
  }

  async #record(
    tx: Transaction,
    actor: Actor,
    kind: 'device.attached' | 'device.detached',
    drvm: { id: string; name: string; tenantId: string; tenant: { name: string } },
    device: DeviceRow,
  ): Promise<void> {
    const [verb, preposition] = kind === 'device.attached' ? ['attached', 'to'] : ['detached', 'from'];
    const what = `${device.node.name}/${device.key}`;
    await recordEvent(tx, {
      kind,
      ...aboutDrvm(drvm),
      nodeId: device.nodeId,
      node: device.node.name,
      text: `${actorLabel(actor)} ${verb} ${what} ${preposition} ${drvm.name}`,
      data: { by: actorLabel(actor), device: what },
    });
    await this.audit.append(tx, actor, kind, `drvm/${drvm.name}`, drvm.tenantId, { device: what });
  }
}

const notAttached = (drvm: { name: string }, reference: string): DrvsError =>
  new DrvsError('NotFound', msg`${drvm.name} does not have the device ${reference}`, {
    hint: msg`See \`drvs device list --drvm ${drvm.name}\`.`,
  });

/** The name that programs know it by, below /dev/host. @throws DrvsError InvalidInput when it cannot move */
function movableOf(row: DeviceRow): { name: string; sizeBytes: number } {
  const [given] = givenOf(row);
  if (given !== undefined && !given.isFolder)
    return { name: `${row.node.name}/${given.name}`, sizeBytes: given.diskBytes ?? 0 };
  throw new DrvsError('InvalidInput', msg`${row.node.name}/${row.key} cannot be moved`, {
    hint: 'Only block and character devices that are present can be moved.',
  });
}

/** By id, or by `node/key`. */
function findDevice(tx: Transaction, reference: string) {
  const at = reference.indexOf('/');
  return tx.providedDevice.findFirst({
    where: isId(reference)
      ? { id: reference }
      : { node: { name: reference.slice(0, at) }, key: reference.slice(at + 1) },
    include: WITH_HOLDER,
  });
}

async function requireDevice(tx: Transaction, reference: string): Promise<DeviceRow> {
  const device = await findDevice(tx, reference);
  if (device) return device;
  throw new DrvsError('NotFound', msg`there is no device ${reference}`, {
    field: 'device',
    hint: 'Name it by its id, or as NODE/KEY; see `drvs device list`.',
  });
}

function deviceViewOf(row: DeviceRow): DeviceView {
  return {
    id: row.id,
    node: row.node.name,
    nodeId: row.nodeId,
    key: row.key,
    type: row.type,
    name: row.name,
    path: row.path,
    sizeBytes: row.sizeBytes === null ? null : Number(row.sizeBytes),
    traits: row.traits,
    total: row.total,
    reserved: row.reserved,
    present: row.present,
    drvm: row.allocation?.drvm.name ?? null,
    drvmId: row.allocation?.drvmId ?? null,
    tenant: row.allocation?.drvm.tenant.name ?? null,
    generation: row.generation,
  };
}
