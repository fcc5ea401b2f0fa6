import { ScheduleView } from '@drvs/contracts';
import { Args, ID, Mutation, Query, Resolver } from '@nestjs/graphql';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { withoutNulls } from '../../platform/graphql/arguments.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  connectionOf,
  pageQuery,
} from '../../platform/graphql/connections.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { inputType, objectType } from '../../platform/graphql/derived-types.js';
import { NewSchedule, ScheduleChange, SchedulesService } from './schedules.service.js';

const Schedule = objectType(
  'Schedule',
  ScheduleView.omit({ plan: true })
    .extend({
      kind: z.string().describe('The kind of plan'),
      node: z.string().nullable(),
      mode: z.string().nullable().describe('The mode of a restore'),
    })
    .describe('When a plan is made and applied automatically'),
  { lastOperation: ID },
);
type Schedule = InstanceType<typeof Schedule>;

const ScheduleConnection = connectionOf(Schedule);

const { plan, cron } = ScheduleView.shape;

const CreateScheduleInput = inputType('CreateScheduleInput', NewSchedule.extend({ plan, cron }), {
  plan: 'ScheduledPlanInput',
});

const ChangeScheduleInput = inputType(
  'ChangeScheduleInput',
  ScheduleChange.extend({
    plan: plan.optional(),
    generation: z.int().optional().describe('The generation that you read'),
  }),
);
type ChangeScheduleInput = InstanceType<typeof ChangeScheduleInput>;

/** What the planners go by, and when they act by themselves. */
@Resolver(() => Schedule)
export class SchedulesResolver {
  constructor(private readonly schedules: SchedulesService) {}

  @Query(() => ScheduleConnection, { name: 'schedules' })
  async scheduleList(@Reader() actor: Actor, @Args() args: ConnectionArgs): Promise<Connection<Schedule>> {
    return connection(await this.schedules.list(actor, pageQuery(args)), 'name', scheduleObject);
  }

  @Mutation(() => Schedule)
  async createSchedule(
    @Changer() actor: Actor,
    @Args('input', { type: () => CreateScheduleInput }) input: object,
  ): Promise<Schedule> {
    const request = NewSchedule.parse(withoutNulls(input));
    return scheduleObject(await this.schedules.create(actor, request));
  }

  @Mutation(() => Schedule)
  async changeSchedule(
    @Changer() actor: Actor,
    @Args('name') name: string,
    @Args('input', { type: () => ChangeScheduleInput }) { generation, ...input }: ChangeScheduleInput,
  ): Promise<Schedule> {
    const change = ScheduleChange.parse(withoutNulls(input));
    return scheduleObject(await this.schedules.change(actor, name, change, generation ?? null));
  }

  @Mutation(() => ID, { description: 'Returns the name of the deleted schedule' })
  async deleteSchedule(@Changer() actor: Actor, @Args('name') name: string): Promise<string> {
    await this.schedules.remove(actor, name, null);
    return name;
  }

  @Mutation(() => Schedule, { description: 'Runs a schedule now, in addition to its regular times' })
  async runSchedule(@Changer() actor: Actor, @Args('name') name: string): Promise<Schedule> {
    return scheduleObject(await this.schedules.run(actor, name));
  }
}

const scheduleObject = ({ plan, ...view }: ScheduleView): Schedule => ({
  ...view,
  kind: plan.kind,
  node: plan.node ?? null,
  mode: plan.mode ?? null,
});
