import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { RUN_TAIL_BYTES, RunView } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { IntArg } from '../../platform/graphql/arguments.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  connectionOf,
  pageQuery,
} from '../../platform/graphql/connections.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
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
  run(@Reader() actor: Actor, @IdArg('drvm') drvm: string, @IntArg('run') run: number): Promise<RunView> {
    return this.service.show(actor, drvm, run);
  }

  @Query(() => String, {
    description: 'The last 1 MiB of the saved output of a run; bytes that are not UTF-8 become U+FFFD',
  })
  async runOutput(
    @Reader() actor: Actor,
    @IdArg('drvm') drvm: string,
    @IntArg('run') run: number,
  ): Promise<string> {
    return text(
      Readable.from((await this.service.output(actor, drvm, run, { maxBytes: RUN_TAIL_BYTES })).pieces),
    );
  }

  @Mutation(() => Boolean, { description: 'Deletes the saved output of a run, to free disk space' })
  async deleteRunOutput(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @IntArg('run') run: number,
  ): Promise<boolean> {
    await this.service.deleteOutput(actor, drvm, run);
    return true;
  }
}
