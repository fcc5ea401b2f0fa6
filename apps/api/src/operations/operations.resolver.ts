import { OPERATION_KINDS, OPERATION_STATES } from '@drvs/contracts';
import { Args, Context, ID, Mutation, Query, Resolver, Subscription } from '@nestjs/graphql';
import { z } from 'zod';
import type { GraphqlContext } from '../identity/auth/graphql-session.js';
import { live } from '../identity/auth/graphql-subscription.js';
import type { Actor } from '../platform/access/actor.js';
import { type Connection, ConnectionArgs, connection, pageQuery } from '../platform/graphql/connections.js';
import { Changer, Reader } from '../platform/graphql/current-actor.js';
import { IdArg } from '../platform/graphql/id-argument.js';
import { orNull } from '../platform/graphql/or-null.js';
import { withoutNulls } from '../platform/graphql/without-nulls.js';
import { OperationLogs } from './operation-logs.js';
import { OperationsService } from './operations.service.js';
import { Operation, OperationConnection, OperationLog, operationObject } from './operations.types.js';

const Filter = z.object({ state: z.enum(OPERATION_STATES), kind: z.enum(OPERATION_KINDS) }).partial();

@Resolver()
export class OperationsResolver {
  constructor(
    private readonly work: OperationsService,
    private readonly logs: OperationLogs,
  ) {}

  @Query(() => OperationConnection, { name: 'operations' })
  async operationList(
    @Reader() actor: Actor,
    @Args() args: ConnectionArgs,
    @Args('drvm', { type: () => ID, nullable: true }) drvm?: string,
    @Args('state', { type: () => String, nullable: true }) state?: string,
    @Args('kind', { type: () => String, nullable: true }) kind?: string,
  ): Promise<Connection<Operation>> {
    const page = await this.work.list(actor, {
      ...pageQuery(args),
      drvm: drvm ?? undefined,
      ...Filter.parse(withoutNulls({ state, kind })),
    });
    return connection(page, 'id', operationObject);
  }

  @Query(() => Operation, { nullable: true, name: 'operation' })
  oneOperation(@Reader() actor: Actor, @IdArg('id') id: string): Promise<Operation | null> {
    return orNull(async () => operationObject(await this.work.show(actor, id)));
  }

  @Mutation(() => Operation)
  async cancelOperation(@Changer() actor: Actor, @IdArg('id') id: string): Promise<Operation> {
    return operationObject(await this.work.cancel(actor, id));
  }

  @Mutation(() => Operation)
  async retryOperation(@Changer() actor: Actor, @IdArg('id') id: string): Promise<Operation> {
    return operationObject(await this.work.retry(actor, id));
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
    const { work } = this;
    return live(context, async function* (actor, signal) {
      for await (const view of work.follow(actor, id, signal)) yield operationObject(view);
    });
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
