import { MigrationMode, StartProcess } from '@drvs/contracts';
import {
  Args,
  Context,
  Float,
  Int,
  Mutation,
  Parent,
  Query,
  ResolveField,
  Resolver,
  Subscription,
} from '@nestjs/graphql';
import { z } from 'zod';
import type { GraphqlContext } from '../../identity/auth/graphql-session.js';
import { live } from '../../identity/auth/graphql-subscription.js';
import { Operation } from '../../operations/operations.types.js';
import type { Actor } from '../../platform/access/actor.js';
import { InputArg, IntArg, OptionalArg, ParsedArgs, withoutNulls } from '../../platform/graphql/arguments.js';
import { changes } from '../../platform/graphql/changes.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { foundPage } from '../../platform/graphql/found-page.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { hangUpSignal } from '../../platform/http/hang-up.js';
import { DrvmObjects } from '../lifecycle/drvm-objects.js';
import { Drvm } from '../lifecycle/drvms.types.js';
import { outputChunks, textOf } from './output-text.js';
import { PROCESS_ORDERS, processPage } from './process-page.js';
import { ProcessesService } from './processes.service.js';
import {
  MigrationPreview,
  Output,
  OutputChunk,
  Process,
  ProcessPage,
  RunProgramInput,
} from './processes.types.js';

const MAX_ROWS = 500;
const ProcessSearch = foundPage(
  z.string().max(200).describe('A pid, a node, or a part of a command'),
  100,
  MAX_ROWS,
).extend({
  order: z.enum(PROCESS_ORDERS).default('pid').describe('Highest use first'),
  pid: z.int().nullable().default(null).describe('A process to return as chosen, whether or not it matches'),
});

/** The processes, the output and the files of a DRVM. */
@Resolver(() => Drvm)
export class ProcessesResolver {
  constructor(
    private readonly reads: DrvmObjects,
    private readonly service: ProcessesService,
  ) {}

  @ResolveField(() => [Process])
  processes(@Reader() actor: Actor, @Parent() drvm: Drvm): Promise<Process[]> {
    return this.#processesOf(actor, drvm);
  }

  /** Of a DRVM that is not up, none. */
  async #processesOf(actor: Actor, { id, state }: Drvm): Promise<Process[]> {
    if (state !== 'running' && state !== 'degraded') return [];
    return this.service.list(actor, id);
  }

  @Query(() => Output, { description: 'The retained output of a process, from a byte offset' })
  output(
    @Reader() actor: Actor,
    @IdArg('drvm') drvm: string,
    @IntArg('pid') pid: number,
    @Args('offset', { type: () => Float, nullable: true, defaultValue: 0 }) offset: number,
  ): Promise<Output> {
    return textOf(this.service, actor, drvm, pid, offset);
  }

  @Query(() => [Process], { description: 'The last 20 programs that have ended, newest first' })
  endedProcesses(@Reader() actor: Actor, @IdArg('drvm') drvm: string): Promise<Process[]> {
    return this.service.listEnded(actor, drvm);
  }

  @Query(() => MigrationPreview, {
    description: 'The cost, warnings and blockers of a migration; nothing moves',
  })
  migrationPreview(
    @Reader() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args('pids', { type: () => [Int] }) pids: number[],
    @Args('to') to: string,
  ): Promise<MigrationPreview> {
    return this.service.previewMigration(actor, drvm, pids.slice(0, MAX_ROWS), to);
  }

  @Mutation(() => Process)
  runProgram(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @InputArg(RunProgramInput) { env, ...rest }: RunProgramInput,
    @Context() { reply }: GraphqlContext,
  ): Promise<Process> {
    const variables = Object.fromEntries((env ?? []).map(({ name, value }) => [name, value]));
    const request = StartProcess.parse({ ...withoutNulls(rest), env: variables });
    return this.service.startAndShow(actor, drvm, request, reply && hangUpSignal(reply));
  }

  @Mutation(() => Boolean)
  async killProcess(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @IntArg('pid') pid: number,
    @Args('signal', { type: () => String, nullable: true, defaultValue: 'SIGTERM' }) signal: string,
  ): Promise<boolean> {
    await this.service.kill(actor, drvm, pid, signal ?? 'SIGTERM');
    return true;
  }

  @Mutation(() => Operation)
  migrateProcess(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @IntArg('pid') pid: number,
    @Args('to') to: string,
    @OptionalArg('mode', String, 'pre-copy (the default), post-copy or stop-and-copy') mode?: string,
  ): Promise<Operation> {
    const how = MigrationMode.optional().parse(mode);
    return this.service.migrate(actor, drvm, pid, to, how);
  }

  @Subscription(() => [Process], {
    name: 'processes',
    resolve: (processes: Process[]) => processes,
    description: 'All processes of a DRVM on each change, at most once a second',
  })
  processesLive(
    @Context() context: GraphqlContext,
    @IdArg('drvm') drvm: string,
  ): AsyncIterableIterator<Process[]> {
    const sample = async (actor: Actor) =>
      this.#processesOf(actor, await this.reads.requireDrvm(actor, drvm));
    return live(context, (actor, signal) => changes(() => sample(actor), signal));
  }

  @Subscription(() => ProcessPage, {
    name: 'processPage',
    resolve: (page: ProcessPage) => page,
    description: 'The matching processes of a DRVM on each change, at most once a second',
  })
  processPageLive(
    @Context() context: GraphqlContext,
    @IdArg('drvm') drvm: string,
    @ParsedArgs(ProcessSearch) asked: z.infer<typeof ProcessSearch>,
  ): AsyncIterableIterator<ProcessPage> {
    const sample = async (actor: Actor) =>
      processPage(await this.#processesOf(actor, await this.reads.requireDrvm(actor, drvm)), asked);
    return live(context, (actor, signal) => changes(() => sample(actor), signal));
  }

  @Subscription(() => OutputChunk, {
    name: 'output',
    resolve: (chunk: OutputChunk) => chunk,
    description: 'Streams the output of a process until it ends',
  })
  outputLive(
    @Context() context: GraphqlContext,
    @IdArg('drvm') drvm: string,
    @IntArg('pid') pid: number,
    @Args('offset', { type: () => Float, nullable: true, defaultValue: 0 }) offset: number,
  ): AsyncIterableIterator<OutputChunk> {
    return live(context, (actor, signal) =>
      outputChunks(this.service, actor, drvm, pid, offset ?? 0, signal),
    );
  }
}
