import { AlertRuleView, AlertView } from '@drvs/contracts';
import { Args, ID, Int, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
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
import { StateArgs, stateOf } from '../../platform/graphql/state-args.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import {
  ALERT_STATES,
  AlertRuleChange,
  AlertRuleChange as AlertRuleChangeSchema,
  AlertsService,
  NewAlertRule,
  Silence,
} from './alerts.service.js';

const AlertRule = objectType('AlertRule', AlertRuleView, { webhooks: ID });

const Alert = objectType('Alert', AlertView);

const NewAlertRuleInput = inputType('NewAlertRuleInput', NewAlertRule, { webhooks: ID });
type NewAlertRuleInput = InstanceType<typeof NewAlertRuleInput>;

const AlertRuleChangeInput = inputType('AlertRuleChangeInput', AlertRuleChange, { webhooks: ID });
type AlertRuleChangeInput = InstanceType<typeof AlertRuleChangeInput>;

const AlertConnection = connectionOf(Alert);
const AlertRuleConnection = connectionOf(AlertRule);

@Resolver()
export class AlertsResolver {
  constructor(private readonly alerts: AlertsService) {}

  @Query(() => AlertConnection, {
    name: 'alerts',
    description: 'Newest first; without a state, the unresolved ones',
  })
  async alertList(
    @Reader() actor: Actor,
    @Args() { state, ...args }: StateArgs,
  ): Promise<Connection<AlertView>> {
    const filter = { ...pageQuery(args), state: stateOf(ALERT_STATES, state ?? undefined) };
    return connection(await this.alerts.list(actor, filter), 'id');
  }

  @Query(() => AlertRuleConnection)
  async alertRules(@Reader() actor: Actor, @Args() args: ConnectionArgs): Promise<Connection<AlertRuleView>> {
    return connection(await this.alerts.rules(actor, pageQuery(args)), 'id');
  }

  @Mutation(() => AlertRule)
  createAlertRule(
    @Changer() actor: Actor,
    @Args('input', { type: () => NewAlertRuleInput }) input: NewAlertRuleInput,
  ): Promise<AlertRuleView> {
    return this.alerts.create(actor, NewAlertRule.parse(withoutNulls(input)));
  }

  @Mutation(() => AlertRule)
  changeAlertRule(
    @Changer() actor: Actor,
    @Args('rule') rule: string,
    @Args('input', { type: () => AlertRuleChangeInput }) input: AlertRuleChangeInput,
  ): Promise<AlertRuleView> {
    return this.alerts.change(actor, rule, AlertRuleChangeSchema.parse(withoutNulls(input)));
  }

  @Mutation(() => String, { description: 'Returns the name of the removed tenant' })
  async deleteAlertRule(@Changer() actor: Actor, @Args('rule') rule: string): Promise<string> {
    await this.alerts.remove(actor, rule);
    return rule;
  }

  @Mutation(() => Alert, { description: 'Silences an alert for this many seconds; 0 ends the silence' })
  silenceAlert(
    @Changer() actor: Actor,
    @IdArg('id') id: string,
    @Args('seconds', { type: () => Int }) seconds: number,
  ): Promise<AlertView> {
    return this.alerts.silence(actor, id, Silence.parse({ seconds }).seconds);
  }
}
