import { RunView } from '@drvs/contracts';
import { Args, Int, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  connectionOf,
  pageQuery,
} from '../../platform/graphql/connections.js';
import { Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { RunsService } from './runs.service.js';

const Run = objectType('Run', RunView);
const RunConnection = connectionOf(Run);

@Resolver()
export class RunsResolver {
  constructor(private readonly service: RunsService) {}

  @Query(() => RunConnection, { description: 'The runs of a DRVM, newest first, also while it is stopped' })
  async runs(
    @Reader() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args() args: ConnectionArgs,
  ): Promise<Connection<RunView>> {
    return connection(await this.service.list(actor, drvm, pageQuery(args)), 'number');
  }

  @Query(() => Run)
  run(
    @Reader() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args('run', { type: () => Int }) run: number,
  ): Promise<RunView> {
    return this.service.show(actor, drvm, run);
  }

  @Query(() => String, { description: 'The saved output of a run; bytes that are not UTF-8 become U+FFFD' })
  async runOutput(
    @Reader() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args('run', { type: () => Int }) run: number,
  ): Promise<string> {
    return new TextDecoder().decode((await this.service.output(actor, drvm, run)).bytes);
  }
}
