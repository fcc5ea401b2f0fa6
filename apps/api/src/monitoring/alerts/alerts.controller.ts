import { AlertRuleView, AlertView, type Page } from '@drvs/contracts';
import { Delete, Get, Param, Patch, Post } from '@nestjs/common';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { PageQuery } from '../../platform/http/paging.js';
import { ParsedBody, ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController } from '../../platform/openapi/endpoint.js';
import { ALERT_STATES, AlertRuleChange, AlertsService, NewAlertRule, Silence } from './alerts.service.js';
import { METRIC_MEANING } from './measurements.js';

const METRICS = `The metrics: ${Object.entries(METRIC_MEANING)
  .map(([metric, meaning]) => `\`${metric}\`: ${meaning}`)
  .join('; ')}.`;
const ListQuery = PageQuery.extend({ state: z.enum(ALERT_STATES).optional() });

@RestController('api/v1', 'alerts')
export class AlertsController {
  constructor(private readonly alerts: AlertsService) {}

  @Get('alerts')
  @Endpoint({
    summary: 'List alerts, newest first; without `state`, the unresolved ones',
    response: pageResponse(AlertView),
  })
  list(
    @CurrentActor() actor: Actor,
    @ParsedQuery(ListQuery) query: z.infer<typeof ListQuery>,
  ): Promise<Page<AlertView>> {
    return this.alerts.list(actor, query);
  }

  @Post('alerts/:id/silence')
  @Endpoint({
    summary: 'Silence an alert for a time; 0 seconds ends the silence',
    response: AlertView,
    problems: ['StateConflict'],
    idempotent: true,
  })
  silence(
    @CurrentActor() actor: Actor,
    @Param('id') id: string,
    @ParsedBody(Silence) { seconds }: z.infer<typeof Silence>,
  ): Promise<AlertView> {
    return this.alerts.silence(actor, id, seconds);
  }

  @Get('alert-rules')
  @Endpoint({ summary: 'List alert rules', response: pageResponse(AlertRuleView) })
  rules(@CurrentActor() actor: Actor, @ParsedQuery(PageQuery) page: PageQuery): Promise<Page<AlertRuleView>> {
    return this.alerts.rules(actor, page);
  }

  @Post('alert-rules')
  @Endpoint({
    summary: 'Create an alert rule',
    description: METRICS,
    response: AlertRuleView,
    status: 201,
    problems: ['NotFound', 'AlreadyExists', 'StateConflict'],
    idempotent: true,
  })
  create(@CurrentActor() actor: Actor, @ParsedBody(NewAlertRule) rule: NewAlertRule): Promise<AlertRuleView> {
    return this.alerts.create(actor, rule);
  }

  @Patch('alert-rules/:rule')
  @Endpoint({ summary: 'Change or disable an alert rule', response: AlertRuleView, idempotent: true })
  change(
    @CurrentActor() actor: Actor,
    @Param('rule') rule: string,
    @ParsedBody(AlertRuleChange) change: AlertRuleChange,
  ): Promise<AlertRuleView> {
    return this.alerts.change(actor, rule, change);
  }

  @Delete('alert-rules/:rule')
  @Endpoint({ summary: 'Delete an alert rule', status: 204, problems: ['StateConflict'], idempotent: true })
  remove(@CurrentActor() actor: Actor, @Param('rule') rule: string): Promise<void> {
    return this.alerts.remove(actor, rule);
  }
}
