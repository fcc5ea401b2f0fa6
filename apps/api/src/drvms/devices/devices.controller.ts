import { DeviceMoveView, DeviceView, TopologyView } from '@drvs/contracts';
import { Delete, Get, Param, Patch, Post } from '@nestjs/common';
import { z } from 'zod';
import { InventoryService } from '../../cluster/nodes/inventory.service.js';
import { DeviceChange, DeviceQuery } from '../../cluster/nodes/inventory-request.js';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { IfMatch } from '../../platform/http/etag.js';
import { ParsedBody, ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, listResponse, RestController } from '../../platform/openapi/endpoint.js';
import { DevicesService } from './devices.service.js';

const DeviceDestination = z.strictObject({
  /** A device of the same type that is free, or given to the same DRVM: its id, or NODE/KEY. */
  to: z.string().min(1).max(400),
});
const DeviceReference = z.strictObject({
  /** Its id, or NODE/KEY. */
  device: z.string().min(1).max(300),
});

@RestController('api/v1', 'devices')
export class DevicesController {
  constructor(
    private readonly devices: DevicesService,
    private readonly inventory: InventoryService,
  ) {}

  @Get('topology')
  @Endpoint({ summary: 'List sites, racks and nodes', response: TopologyView })
  topology(@CurrentActor() actor: Actor): Promise<TopologyView> {
    return this.inventory.topology(actor);
  }

  @Get('devices')
  @Endpoint({
    summary: 'List the devices of all nodes and the DRVMs they are attached to; a tenant sees its own',
    response: listResponse(DeviceView),
  })
  async list(
    @CurrentActor() actor: Actor,
    @ParsedQuery(DeviceQuery) query: z.infer<typeof DeviceQuery>,
  ): Promise<{ items: DeviceView[] }> {
    return { items: await this.devices.list(actor, query) };
  }

  @Patch('devices/:device')
  @Endpoint({
    summary: 'Take a device out of service (reserved 1) or return it to service (0)',
    response: DeviceView,
    idempotent: true,
  })
  change(
    @CurrentActor() actor: Actor,
    @Param('device') reference: string,
    @ParsedBody(DeviceChange) change: z.infer<typeof DeviceChange>,
    @IfMatch() generation: number | null,
  ): Promise<DeviceView> {
    return this.devices.change(actor, reference, change, generation);
  }

  @Post('drvms/:drvm/devices')
  @Endpoint({
    summary: 'Attach a device from a node on which the DRVM has a slice',
    response: DeviceView,
    problems: ['StateConflict', 'QuotaExceeded'],
    idempotent: true,
  })
  attach(
    @CurrentActor() actor: Actor,
    @Param('drvm') reference: string,
    @ParsedBody(DeviceReference) { device }: z.infer<typeof DeviceReference>,
  ): Promise<DeviceView> {
    return this.devices.attach(actor, reference, device);
  }

  @Post('drvms/:drvm/devices/:device/move')
  @Endpoint({
    summary:
      "Move a DRVM's disk or character device to one on another node while it is in use; repeat until isDone",
    response: DeviceMoveView,
    problems: ['StateConflict', 'QuotaExceeded'],
  })
  move(
    @CurrentActor() actor: Actor,
    @Param('drvm') reference: string,
    @Param('device') device: string,
    @ParsedBody(DeviceDestination) { to }: z.infer<typeof DeviceDestination>,
  ): Promise<DeviceMoveView> {
    return this.devices.move(actor, reference, device, to);
  }

  @Delete('drvms/:drvm/devices/:device')
  @Endpoint({ summary: 'Detach a device from a DRVM', response: DeviceView, idempotent: true })
  detach(
    @CurrentActor() actor: Actor,
    @Param('drvm') reference: string,
    @Param('device') device: string,
  ): Promise<DeviceView> {
    return this.devices.detach(actor, reference, device);
  }
}
