import {
  JobAction,
  JobFilter,
  JobOutput,
  JobQueueView,
  JobReport,
  JobRow,
  JobScript,
  JobUsage,
  SubmitJob,
} from '@drvs/contracts';
import { Args, Context, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { GraphqlContext } from '../../identity/auth/graphql-session.js';
import type { Actor } from '../../platform/access/actor.js';
import { OptionalArg, ParsedArg, withoutNulls } from '../../platform/graphql/arguments.js';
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
import { hangUpSignal } from '../../platform/http/hang-up.js';
import { JobOverviewService } from './job-overview.service.js';
import { JobOutputQuery, JobQueueService } from './job-queue.service.js';

const Job = objectType('Job', JobRow);
const JobConnection = connectionOf(Job);
const JobQueueConnection = connectionOf(objectType('JobQueue', JobQueueView, { error: 'ErrorSummary' }));
export const JobOutputObject = objectType('JobOutput', JobOutput);
const JobReportObject = objectType('JobReport', JobReport, {
  wait: 'JobWait',
  free: 'JobFreeRoom',
  samples: 'JobSample',
  moves: 'JobMove',
  suggestion: 'JobSuggestion',
  array: 'JobArray',
  states: 'JobArrayState',
});
const JobScriptObject = objectType('JobScript', JobScript);
const JobUsageObject = objectType('JobUsage', JobUsage);
const JobFilterInput = inputType('JobFilter', JobFilter);
const SubmitJobInput = inputType('SubmitJobInput', SubmitJob);

@Resolver()
export class JobQueueResolver {
  constructor(
    private readonly service: JobQueueService,
    private readonly overview: JobOverviewService,
  ) {}

  @Query(() => JobQueueConnection, { description: 'The DRVMs whose jobs run or wait, at most 25 to a page' })
  async jobQueues(
    @Reader() actor: Actor,
    @Args() args: ConnectionArgs,
    @OptionalArg('search', String, JobFilter.shape.search.description) search?: string,
  ): Promise<Connection<JobQueueView>> {
    const page = await this.overview.list(actor, { ...pageQuery(args), ...JobFilter.parse({ search }) });
    const { pageInfo, ...rest } = connection(page, 'drvmId');
    // The last DRVMs of a page may be hidden from the caller.
    return { ...rest, pageInfo: { ...pageInfo, endCursor: page.nextCursor ?? pageInfo.endCursor } };
  }

  @Query(() => JobConnection, { description: 'The jobs of a linux DRVM, newest first' })
  async jobs(
    @Reader() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args() args: ConnectionArgs,
    @OptionalArg('filter', JobFilterInput) filter?: object,
  ): Promise<Connection<JobRow>> {
    const query = { ...pageQuery(args), ...JobFilter.parse(withoutNulls(filter ?? {})) };
    return connection(await this.service.list(actor, drvm, query), 'number');
  }

  @Query(() => Job)
  job(@Reader() actor: Actor, @IdArg('drvm') drvm: string, @IdArg('job') job: string): Promise<JobRow> {
    return this.service.show(actor, drvm, job);
  }

  @Query(() => JobReportObject)
  jobReport(
    @Reader() actor: Actor,
    @IdArg('drvm') drvm: string,
    @IdArg('job') job: string,
  ): Promise<JobReport> {
    return this.service.report(actor, drvm, job);
  }

  @Query(() => JobScriptObject, { description: "A job's script as it was submitted" })
  jobScript(
    @Reader() actor: Actor,
    @IdArg('drvm') drvm: string,
    @IdArg('job') job: string,
  ): Promise<JobScript> {
    return this.service.script(actor, drvm, job);
  }

  @Query(() => JobOutputObject)
  jobOutput(
    @Reader() actor: Actor,
    @IdArg('drvm') drvm: string,
    @IdArg('job') job: string,
    @OptionalArg('stream', String, 'stdout (the default) or stderr') stream?: string,
  ): Promise<JobOutput> {
    return this.service.output(actor, drvm, job, JobOutputQuery.parse(withoutNulls({ stream })));
  }

  @Query(() => [JobUsageObject], { description: "What each person's jobs took of a DRVM, by month" })
  jobUsage(@Reader() actor: Actor, @IdArg('drvm') drvm: string): Promise<JobUsage[]> {
    return this.service.usage(actor, drvm);
  }

  @Mutation(() => Job, { description: 'As sbatch would in /home, with the default environment of tasks' })
  submitJob(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @ParsedArg('input', SubmitJobInput) input: SubmitJob,
    @Context() { reply }: GraphqlContext,
  ): Promise<JobRow> {
    return this.service.submit(actor, drvm, input, reply && hangUpSignal(reply));
  }

  @Mutation(() => Job)
  controlJob(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @IdArg('job') job: string,
    @Args('action', { type: () => String, description: `One of: ${JobAction.options.join(', ')}` })
    action: string,
  ): Promise<JobRow> {
    return this.service.control(actor, drvm, job, JobAction.parse(action));
  }
}
