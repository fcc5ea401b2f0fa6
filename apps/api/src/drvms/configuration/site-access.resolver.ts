import { SiteAccessView } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { GenerationArg, withoutNulls } from '../../platform/graphql/arguments.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  connectionOf,
  pageQuery,
} from '../../platform/graphql/connections.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { inputType, objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { SiteAccessChange, SiteAccessService } from './site-access.service.js';

const SiteAccessObject = objectType('SiteAccess', SiteAccessView);
const SiteAccessConnection = connectionOf(SiteAccessObject);

const SiteAccessInput = inputType(
  'SiteAccessInput',
  SiteAccessView.pick({ folders: true, outbound: true, proxy: true })
    .partial()
    .describe('Each field that is given replaces the current one; a proxy of null removes it'),
);
type SiteAccessInput = InstanceType<typeof SiteAccessInput>;

@Resolver()
export class SiteAccessResolver {
  constructor(private readonly access: SiteAccessService) {}

  @Query(() => SiteAccessConnection, { description: "Each tenant's folders, outbound access and proxy" })
  async tenantGrants(
    @Reader() actor: Actor,
    @Args() args: ConnectionArgs,
  ): Promise<Connection<SiteAccessView>> {
    return connection(await this.access.list(actor, pageQuery(args)), 'tenant');
  }

  @Query(() => SiteAccessObject, {
    description: "The folders, outbound access and proxy of a tenant's linux DRVMs",
  })
  siteAccess(@Reader() actor: Actor, @IdArg('tenant') tenant: string): Promise<SiteAccessView> {
    return this.access.show(actor, tenant);
  }

  @Mutation(() => SiteAccessObject, { description: 'Supra-administrators only' })
  setSiteAccess(
    @Changer() actor: Actor,
    @IdArg('tenant') tenant: string,
    @Args('access', { type: () => SiteAccessInput }) { proxy, ...lists }: SiteAccessInput,
    @GenerationArg() generation: number | null,
  ): Promise<SiteAccessView> {
    return this.access.change(
      actor,
      tenant,
      SiteAccessChange.parse({ ...withoutNulls(lists), proxy }),
      generation,
    );
  }
}
