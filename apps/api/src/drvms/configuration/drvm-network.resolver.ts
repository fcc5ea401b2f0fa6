import { DrvmNetworkView } from '@drvs/contracts';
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
import { DrvmNetwork, DrvmNetworkChange } from './drvm-network.service.js';

const DrvmNetworkObject = objectType('DrvmNetwork', DrvmNetworkView, {
  publish: 'PublishedPort',
  open: 'OpenPort',
});
const DrvmNetworkConnection = connectionOf(DrvmNetworkObject);

const DrvmNetworkInput = inputType(
  'DrvmNetworkInput',
  DrvmNetworkView.pick({ outbound: true, publish: true, address: true, open: true })
    .partial()
    .describe(
      'Each list that is given replaces the current one. `address` may also be auto, or none to remove it',
    ),
  { publish: 'PublishedPortInput', open: 'OpenPortInput' },
);
type DrvmNetworkInput = InstanceType<typeof DrvmNetworkInput>;

@Resolver()
export class DrvmNetworkResolver {
  constructor(private readonly network: DrvmNetwork) {}

  @Query(() => DrvmNetworkConnection, {
    description: 'The DRVMs that have outbound access of their own, published ports or an address',
  })
  async drvmGrants(
    @Reader() actor: Actor,
    @Args() args: ConnectionArgs,
  ): Promise<Connection<DrvmNetworkView>> {
    return connection(await this.network.list(actor, pageQuery(args)), 'drvmId');
  }

  @Query(() => DrvmNetworkObject, { description: 'The outbound access and published ports of a DRVM' })
  drvmNetwork(@Reader() actor: Actor, @IdArg('drvm') drvm: string): Promise<DrvmNetworkView> {
    return this.network.show(actor, drvm);
  }

  @Mutation(() => DrvmNetworkObject, { description: 'Supra-administrators only' })
  setDrvmNetwork(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args('network', { type: () => DrvmNetworkInput }) network: DrvmNetworkInput,
    @GenerationArg() generation: number | null,
  ): Promise<DrvmNetworkView> {
    return this.network.change(actor, drvm, DrvmNetworkChange.parse(withoutNulls(network)), generation);
  }
}
