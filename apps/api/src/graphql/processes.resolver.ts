import { MigrationMode, StartProcess } from '@drvs/contracts';
import {
  Args,
  ArgsType,
  Context,
  Field,
  Float,
  ID,
  Int,
  Mutation,
  Query,
  Resolver,
  Subscription,
} from '@nestjs/graphql';
import { z } from 'zod';
import type { Actor } from '../auth/actor.js';
import { FilesService } from '../files/files.service.js';
import { PROCESS_ORDERS, processPage } from '../processes/process-page.js';
import { ProcessesService } from '../processes/processes.service.js';
import { changes } from './cluster.resolver.js';
import { foundPage, orElse } from './found-page.js';
import { GraphReads, operationObject } from './graph-reads.service.js';
import { live } from './live.js';
import {
  FileStat,
  MigrationPreview,
  Operation,
  Output,
  OutputChunk,
  Process,
  ProcessPage,
  RunProgramInput,
} from './object-types.js';
import { outputChunks, textOf } from './output-text.js';
import { withoutNulls } from './people.resolver.js';
import { Changer, type GraphqlContext, Reader } from './session.js';

const ROWS_MAX = 500;
const ProcessSearch = foundPage({ wordsLength: 200, first: 100, firstMax: ROWS_MAX }).extend({
  order: orElse(z.enum(PROCESS_ORDERS), 'pid'),
  pid: orElse(z.int(), null),
});

@ArgsType()
class ProcessSearchArgs {
  @Field(() => String, { nullable: true, description: 'A pid, a node, or a part of a command' })
  words?: string;
  @Field(() => String, { nullable: true, description: `${PROCESS_ORDERS.join(', ')}: who uses most first` })
  order?: string;
  @Field(() => Int, { nullable: true, description: 'So many of those found are passed over' })
  after?: number;
  @Field(() => Int, { nullable: true, description: `At most ${ROWS_MAX}; 100 where it is not said` })
  first?: number;
  @Field(() => Int, { nullable: true, description: 'One that is told of whatever is looked for' })
  pid?: number;
}

/** The processes, the output and the files of a DRVM. */
@Resolver(() => Process)
export class ProcessesResolver {
  constructor(
    private readonly reads: GraphReads,
    private readonly processes: ProcessesService,
    private readonly fileService: FilesService,
  ) {}

  @Query(() => Output, { description: 'What is kept of the output of a process, from a byte offset' })
  output(
    @Reader() actor: Actor,
    @Args('drvm', { type: () => ID }) drvm: string,
    @Args('pid', { type: () => Int }) pid: number,
    @Args('offset', { type: () => Float, nullable: true, defaultValue: 0 }) offset: number,
  ): Promise<Output> {
    return textOf(this.processes, actor, drvm, pid, offset);
  }

  @Query(() => [Process], { description: 'The last 20 programs that have ended, newest first' })
  endedProcesses(@Reader() actor: Actor, @Args('drvm', { type: () => ID }) drvm: string): Promise<Process[]> {
    return this.processes.listEnded(actor, drvm);
  }

  @Query(() => MigrationPreview, { description: 'What speaks against it is told; nothing moves' })
  migrationPreview(
    @Reader() actor: Actor,
    @Args('drvm', { type: () => ID }) drvm: string,
    @Args('pids', { type: () => [Int] }) pids: number[],
    @Args('to') to: string,
  ): Promise<MigrationPreview> {
    return this.processes.previewMigration(actor, drvm, pids.slice(0, ROWS_MAX), to);
  }

  @Query(() => [FileStat])
  files(
    @Reader() actor: Actor,
    @Args('drvm', { type: () => ID }) drvm: string,
    @Args('path') path: string,
  ): Promise<FileStat[]> {
    return this.fileService.list(actor, drvm, path);
  }

  @Mutation(() => Process)
  runProgram(
    @Changer() actor: Actor,
    @Args('drvm', { type: () => ID }) drvm: string,
    @Args('input') { env, ...rest }: RunProgramInput,
  ): Promise<Process> {
    const variables = Object.fromEntries((env ?? []).map(({ name, value }) => [name, value]));
    const request = StartProcess.parse({ ...withoutNulls(rest), env: variables });
    return this.processes.startAndShow(actor, drvm, request);
  }

  @Mutation(() => Boolean)
  async killProcess(
    @Changer() actor: Actor,
    @Args('drvm', { type: () => ID }) drvm: string,
    @Args('pid', { type: () => Int }) pid: number,
    @Args('signal', { type: () => String, nullable: true, defaultValue: 'SIGTERM' }) signal: string,
  ): Promise<boolean> {
    await this.processes.kill(actor, drvm, pid, signal ?? 'SIGTERM');
    return true;
  }

  @Mutation(() => Operation)
  async migrateProcess(
    @Changer() actor: Actor,
    @Args('drvm', { type: () => ID }) drvm: string,
    @Args('pid', { type: () => Int }) pid: number,
    @Args('to') to: string,
    @Args('mode', {
      type: () => String,
      nullable: true,
      description: 'pre-copy (the default), post-copy or stop-and-copy',
    })
    mode?: string | null,
  ): Promise<Operation> {
    const how = MigrationMode.optional().parse(mode ?? undefined);
    return operationObject(await this.processes.migrate(actor, drvm, pid, to, how));
  }

  @Subscription(() => [Process], {
    name: 'processes',
    resolve: (processes: Process[]) => processes,
    description: 'All processes of a DRVM, once a second at most, when something of them has changed',
  })
  processesLive(
    @Context() context: GraphqlContext,
    @Args('drvm', { type: () => ID }) drvm: string,
  ): AsyncIterableIterator<Process[]> {
    const look = async (actor: Actor) =>
      this.reads.processesOf(actor, await this.reads.requireDrvm(actor, drvm));
    return live(context, (actor, signal) => changes(() => look(actor), signal));
  }

  @Subscription(() => ProcessPage, {
    name: 'processPage',
    resolve: (page: ProcessPage) => page,
    description:
      'Of the processes of a DRVM those looked for, once a second at most, when something has changed',
  })
  processPageLive(
    @Context() context: GraphqlContext,
    @Args('drvm', { type: () => ID }) drvm: string,
    @Args() search: ProcessSearchArgs,
  ): AsyncIterableIterator<ProcessPage> {
    const asked = ProcessSearch.parse(search);
    const look = async (actor: Actor) =>
      processPage(await this.reads.processesOf(actor, await this.reads.requireDrvm(actor, drvm)), asked);
    return live(context, (actor, signal) => changes(() => look(actor), signal));
  }

  @Subscription(() => OutputChunk, {
    name: 'output',
    resolve: (chunk: OutputChunk) => chunk,
    description: 'The output of a process as it comes, until it has ended',
  })
  outputLive(
    @Context() context: GraphqlContext,
    @Args('drvm', { type: () => ID }) drvm: string,
    @Args('pid', { type: () => Int }) pid: number,
    @Args('offset', { type: () => Float, nullable: true, defaultValue: 0 }) offset: number,
  ): AsyncIterableIterator<OutputChunk> {
    return live(context, (actor, signal) =>
      outputChunks(this.processes, actor, drvm, pid, offset ?? 0, signal),
    );
  }
}
