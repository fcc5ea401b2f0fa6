import { OPERATION_KINDS, OPERATION_STATES } from '@drvs/contracts';
import {
  Args,
  Context,
  ID,
  Mutation,
  Parent,
  Query,
  ResolveField,
  Resolver,
  Subscription,
} from '@nestjs/graphql';
import { z } from 'zod';
import type { GraphqlContext } from '../identity/auth/graphql-session.js';
import { live } from '../identity/auth/graphql-subscription.js';
import type { Actor } from '../platform/access/actor.js';
import { ParsedArgs } from '../platform/graphql/arguments.js';
import { type Connection, ConnectionArgs, connection, pageQuery } from '../platform/graphql/connections.js';
import { Changer, Reader } from '../platform/graphql/current-actor.js';
import { jsonText } from '../platform/graphql/derived-types.js';
import { IdArg } from '../platform/graphql/id-argument.js';
import { orNull } from '../platform/graphql/or-null.js';
import { OperationLogs } from './operation-logs.js';
import { OperationsService } from './operations.service.js';
import { Operation, OperationConnection, OperationLog } from './operations.types.js';

const Filter = z
  .object({ drvm: z.string(), state: z.enum(OPERATION_STATES), kind: z.enum(OPERATION_KINDS) })
  .partial();

@Resolver(() => Operation)
export class OperationsResolver {
  constructor(
    private readonly work: OperationsService,
    private readonly logs: OperationLogs,
  ) {}

  @ResolveField(() => String, { nullable: true, description: jsonText().description })
  result(@Parent() { result }: Operation): string | null {
    return result === null || result === undefined ? null : JSON.stringify(result);
  }

  @Query(() => OperationConnection, { name: 'operations' })
  async operationList(
    @Reader() actor: Actor,
    @Args() args: ConnectionArgs,
    @ParsedArgs(Filter, { drvm: ID }) filter: z.infer<typeof Filter>,
  ): Promise<Connection<Operation>> {
    return connection(await this.work.list(actor, { ...pageQuery(args), ...filter }), 'id');
  }

  @Query(() => Operation, { nullable: true, name: 'operation' })
  oneOperation(@Reader() actor: Actor, @IdArg('id') id: string): Promise<Operation | null> {
    return orNull(() => this.work.show(actor, id));
  }

  @Mutation(() => Operation)
  cancelOperation(@Changer() actor: Actor, @IdArg('id') id: string): Promise<Operation> {
    return this.work.cancel(actor, id);
  }

  @Mutation(() => Operation)
  retryOperation(@Changer() actor: Actor, @IdArg('id') id: string): Promise<Operation> {
    return this.work.retry(actor, id);
  }

  @Subscription(() => Operation, {
    name: 'operation',
    resolve: (operation: Operation) => operation,
    description: 'Streams every change of an operation until it ends',
  })
  operationLive(
    @Context() context: GraphqlContext,
    @IdArg('id') id: string,
  ): AsyncIterableIterator<Operation> {
    return live(context, (actor, signal) => this.work.follow(actor, id, signal));
  }

  @Query(() => OperationLog, { description: 'The log of an operation, oldest line first' })
  async operationLog(
    @Reader() actor: Actor,
    @IdArg('id') id: string,
    @Args() args: ConnectionArgs,
  ): Promise<OperationLog> {
    const page = { ...pageQuery(args), waitMs: 0 };
    const { items, nextCursor, ended } = await this.logs.read(actor, id, page, new AbortController().signal);
    return { lines: items, nextCursor, ended };
  }
}
