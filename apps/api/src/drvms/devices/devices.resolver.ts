import { DeviceMoveView, DeviceView } from '@drvs/contracts';
import { Args, ID, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { z } from 'zod';
import { DeviceChange, DeviceQuery } from '../../cluster/nodes/inventory-request.js';
import type { Actor } from '../../platform/access/actor.js';
import { GenerationArg, IntArg, ParsedArgs } from '../../platform/graphql/arguments.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { DevicesService } from './devices.service.js';

const ProvidedDevice = objectType('ProvidedDevice', DeviceView);

const DeviceMove = objectType('DeviceMove', DeviceMoveView);

@Resolver()
export class DevicesResolver {
  constructor(private readonly devices: DevicesService) {}

  @Query(() => [ProvidedDevice], { name: 'devices' })
  deviceList(
    @Reader() actor: Actor,
    @ParsedArgs(DeviceQuery, { drvm: ID }) query: z.infer<typeof DeviceQuery>,
  ): Promise<DeviceView[]> {
    return this.devices.list(actor, query);
  }

  @Mutation(() => ProvidedDevice)
  setDevice(
    @Changer() actor: Actor,
    @Args('device', { type: () => ID, description: 'Its id, or NODE/KEY' }) device: string,
    @IntArg('reserved', '1 takes it out of service') reserved: number,
    @GenerationArg() generation: number | null,
  ): Promise<DeviceView> {
    return this.devices.change(actor, device, DeviceChange.parse({ reserved }), generation);
  }

  @Mutation(() => ProvidedDevice)
  attachDevice(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args('device', { type: () => ID, description: 'Its id, or NODE/KEY' }) device: string,
  ): Promise<DeviceView> {
    return this.devices.attach(actor, drvm, device);
  }

  @Mutation(() => ProvidedDevice)
  detachDevice(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @IdArg('device') device: string,
  ): Promise<DeviceView> {
    return this.devices.detach(actor, drvm, device);
  }

  @Mutation(() => DeviceMove)
  moveDevice(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @IdArg('device') device: string,
    @Args('to', { type: () => ID, description: 'A free device of the same kind and at least the same size' })
    to: string,
  ): Promise<DeviceMoveView> {
    return this.devices.move(actor, drvm, device, to);
  }
}
