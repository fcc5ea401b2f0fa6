import { AlertRuleView, AlertView } from '@drvs/contracts';
import { Args, ID, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { IntArg, ParsedArg } from '../../platform/graphql/arguments.js';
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
import { ALERT_STATES, AlertRuleChange, AlertsService, NewAlertRule, Silence } from './alerts.service.js';

const AlertRule = objectType('AlertRule', AlertRuleView, { webhooks: ID });

const Alert = objectType('Alert', AlertView);

const NewAlertRuleInput = inputType('NewAlertRuleInput', NewAlertRule, { webhooks: ID });

const AlertRuleChangeInput = inputType('AlertRuleChangeInput', AlertRuleChange, { webhooks: ID });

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
    @ParsedArg('input', NewAlertRuleInput) input: NewAlertRule,
  ): Promise<AlertRuleView> {
    return this.alerts.create(actor, input);
  }

  @Mutation(() => AlertRule)
  changeAlertRule(
    @Changer() actor: Actor,
    @Args('rule') rule: string,
    @ParsedArg('input', AlertRuleChangeInput) input: AlertRuleChange,
  ): Promise<AlertRuleView> {
    return this.alerts.change(actor, rule, input);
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
    @IntArg('seconds') seconds: number,
  ): Promise<AlertView> {
    return this.alerts.silence(actor, id, Silence.parse({ seconds }).seconds);
  }
}
