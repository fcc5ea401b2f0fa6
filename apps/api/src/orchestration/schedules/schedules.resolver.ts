import type { ScheduleView } from '@drvs/contracts';
import { Args, Field, ID, InputType, Int, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  pageQuery,
} from '../../platform/graphql/connections.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { encodeCursor } from '../../platform/http/paging.js';
import { NewSchedule, ScheduleChange, SchedulesService } from './schedules.service.js';
import { Schedule, ScheduleConnection } from './schedules.types.js';

@InputType()
export class ScheduledPlanInput {
  @Field() kind!: string;
  @Field(() => String, { nullable: true }) node?: string;
  @Field(() => String, { nullable: true }) mode?: string;
  @Field(() => Boolean, { nullable: true }) remove?: boolean;
}

@InputType()
export class CreateScheduleInput {
  @Field() name!: string;
  @Field({ description: 'Minute, hour, day of the month, month, day of the week' }) cron!: string;
  @Field(() => String, { nullable: true }) timeZone?: string;
  @Field(() => ScheduledPlanInput) plan!: ScheduledPlanInput;
  @Field(() => String, { nullable: true, description: 'skip or run-once' }) missed?: string;
  @Field(() => Boolean, { nullable: true }) enabled?: boolean;
}

@InputType()
export class ChangeScheduleInput {
  @Field(() => String, { nullable: true }) cron?: string;
  @Field(() => String, { nullable: true }) timeZone?: string;
  @Field(() => ScheduledPlanInput, { nullable: true }) plan?: ScheduledPlanInput;
  @Field(() => String, { nullable: true }) missed?: string;
  @Field(() => Boolean, { nullable: true }) enabled?: boolean;
  @Field(() => Int, { nullable: true, description: 'The generation that was read' }) generation?: number;
}

/** What the planners go by, and when they act by themselves. */
@Resolver(() => Schedule)
export class SchedulesResolver {
  constructor(private readonly schedules: SchedulesService) {}

  @Query(() => ScheduleConnection, { name: 'schedules' })
  async scheduleList(@Reader() actor: Actor, @Args() args: ConnectionArgs): Promise<Connection<Schedule>> {
    return connection(
      await this.schedules.list(actor, pageQuery(args)),
      ({ name }) => encodeCursor(name),
      scheduleObject,
    );
  }

  @Mutation(() => Schedule)
  async createSchedule(
    @Changer() actor: Actor,
    @Args('input') input: CreateScheduleInput,
  ): Promise<Schedule> {
    const request = NewSchedule.parse(withoutNulls({ ...input, plan: withoutNulls(input.plan) }));
    return scheduleObject(await this.schedules.create(actor, request));
  }

  @Mutation(() => Schedule)
  async changeSchedule(
    @Changer() actor: Actor,
    @Args('name') name: string,
    @Args('input') { generation, plan, ...input }: ChangeScheduleInput,
  ): Promise<Schedule> {
    const change = ScheduleChange.parse(withoutNulls({ ...input, plan: plan && withoutNulls(plan) }));
    return scheduleObject(await this.schedules.change(actor, name, change, generation ?? null));
  }

  @Mutation(() => ID, { description: 'The name of what is deleted' })
  async deleteSchedule(@Changer() actor: Actor, @Args('name') name: string): Promise<string> {
    await this.schedules.remove(actor, name, null);
    return name;
  }

  @Mutation(() => Schedule, { description: 'Runs it now, besides its times' })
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
