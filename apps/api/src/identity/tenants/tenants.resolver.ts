import { Args, Float, Mutation, Parent, Query, ResolveField, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { GenerationArg, OptionalArg, withoutNulls } from '../../platform/graphql/arguments.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  pageQuery,
} from '../../platform/graphql/connections.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { NewTenant, TenantChange, TenantsService } from './tenants.service.js';
import { DeviceLimit, DeviceLimitInput, QuotaInput, Tenant, TenantConnection } from './tenants.types.js';

@Resolver(() => Tenant)
export class TenantsResolver {
  constructor(private readonly tenants: TenantsService) {}

  @Query(() => TenantConnection, { name: 'tenants' })
  async tenantList(@Reader() actor: Actor, @Args() args: ConnectionArgs): Promise<Connection<Tenant>> {
    return connection(await this.tenants.list(actor, pageQuery(args)), 'name');
  }

  @Mutation(() => Tenant)
  createTenant(
    @Changer() actor: Actor,
    @Args('name') name: string,
    @OptionalArg('quota', QuotaInput) quota?: QuotaInput,
  ): Promise<Tenant> {
    return this.tenants.create(actor, NewTenant.parse({ name, quota: withoutNulls(quota ?? {}) }));
  }

  @Mutation(() => Tenant, {
    description: "Sets a tenant's quota; an omitted class stays, and null removes its limit",
  })
  setQuota(
    @Changer() actor: Actor,
    @Args('tenant') name: string,
    @Args('quota', { type: () => QuotaInput }) quota: QuotaInput,
  ): Promise<Tenant> {
    return this.tenants.change(actor, name, TenantChange.parse({ quota: { ...quota } }), null);
  }

  @Mutation(() => String, { description: 'Returns the name of the removed tenant' })
  async removeTenant(@Changer() actor: Actor, @Args('name') name: string): Promise<string> {
    await this.tenants.remove(actor, name, null);
    return name;
  }

  @ResolveField(() => [DeviceLimit], { name: 'devices', description: 'Use and quota by device type' })
  devicesOf(
    @Parent() tenant: { devices: { quota: Record<string, number>; used: Record<string, number> } },
  ): DeviceLimit[] {
    const { quota, used } = tenant.devices;
    const types = [...new Set([...Object.keys(quota), ...Object.keys(used)])].sort();
    return types.map((type) => ({ type, used: used[type] ?? 0, quota: quota[type] ?? null }));
  }

  @Mutation(() => Tenant, {
    description: 'Sets the weight, the device quotas and the allowed kinds of DVOS; null removes a quota',
  })
  setTenant(
    @Changer() actor: Actor,
    @IdArg('tenant') tenant: string,
    @OptionalArg('weight', Float) weight: number | undefined,
    @OptionalArg('devices', [DeviceLimitInput]) devices: DeviceLimitInput[] | undefined,
    @GenerationArg() generation: number | null,
    @OptionalArg('allowedDvos', [String]) allowedDvos?: string[],
  ): Promise<Tenant> {
    const limits = devices && Object.fromEntries(devices.map(({ type, quota }) => [type, quota ?? null]));
    const change = TenantChange.parse({ weight, devices: limits, allowedDvos });
    return this.tenants.change(actor, tenant, change, generation);
  }
}
