import type { RouteBody } from '@drvs/client';
import { ALERT_METRICS, ALERT_SEVERITIES, type AlertView } from '@drvs/contracts';
import { parseDurationSeconds, parseNumber } from '@drvs/input';
import { type Command, Option } from 'commander';
import { usage } from '../failure.js';
import { formatAgo } from '../quantities.js';
import type { Shell } from '../shell.js';

const LISTED = 100;

type Rule = RouteBody<'post', '/alert-rules'>;

interface RuleOptions {
  threshold?: number;
  clear?: number;
  for?: number;
  severity?: Rule['severity'];
  mail?: string[];
  webhook?: string[];
}

export function registerAlert(program: Command, shell: Shell): void {
  const alert = program.command('alert').description('manage alert rules and alerts');

  alert
    .command('list')
    .alias('ls')
    .description('list unresolved alerts')
    .addOption(new Option('--state <state>').choices(['pending', 'firing', 'resolved']))
    .action(async (options: { state?: AlertView['state'] }) => {
      shell.table(await shell.api.list('/alerts', { query: options, max: LISTED }), 'no alerts', {
        ID: 'id',
        SEVERITY: 'severity',
        RULE: 'rule',
        SUBJECT: 'subject',
        STATE: ({ state, silencedUntil }) =>
          silencedUntil && Date.parse(silencedUntil) > Date.now() ? `${state} (silenced)` : state,
        VALUE: ({ value }) => (value === null ? '-' : String(Math.round(value * 100) / 100)),
        SINCE: ({ since }) => formatAgo(since, Date.now()),
      });
    });

  alert
    .command('rules')
    .description('list alert rules')
    .action(async () => {
      shell.table(await shell.api.list('/alert-rules'), 'no rules', {
        NAME: 'name',
        METRIC: 'metric',
        FIRES: ({ comparison, threshold }) => `${comparison} ${threshold}`,
        CLEARS: 'clearThreshold',
        FOR: ({ forSeconds }) => `${forSeconds}s`,
        SEVERITY: 'severity',
        SUBJECT: ({ subject }) => subject ?? '*',
        DEPARTMENT: 'tenant',
        NOTIFIES: ({ mailTo, webhooks }) => [...mailTo, ...webhooks].join(',') || '-',
        ENABLED: ({ enabled }) => (enabled ? 'yes' : 'no'),
      });
    });

  const fields = (command: Command): Command =>
    command
      .option('--clear <number>', 'resolve the alert past this value (default: the threshold)', parseNumber)
      .option('--for <duration>', 'how long the condition must hold, such as 5m', parseDurationSeconds)
      .addOption(new Option('--severity <severity>').choices(ALERT_SEVERITIES))
      .option('--mail <addresses>', 'email recipients, comma-separated', words)
      .option('--webhook <ids>', 'webhooks to notify, regardless of their event filters', words);

  fields(
    alert
      .command('create')
      .description('create an alert rule')
      .argument('<name>')
      .addOption(new Option('--metric <metric>').choices(ALERT_METRICS).makeOptionMandatory())
      .option('--above <number>', 'fire while the value is above this', parseNumber)
      .option('--below <number>', 'fire while the value is below this', parseNumber)
      .option('--subject <subject>', 'watch only this subject, such as node/node1 or drvm/physics/fisica')
      .option('--tenant <department>', 'the department that owns the rule'),
  ).action(
    async (
      name: string,
      options: RuleOptions & {
        metric: Rule['metric'];
        above?: number;
        below?: number;
        subject?: string;
        tenant?: string;
      },
    ) => {
      const { above, below, metric, subject, tenant } = options;
      if ((above === undefined) === (below === undefined))
        throw usage('a rule needs exactly one of --above and --below', 'Give --above or --below.');
      const rule = await shell.api.post('/alert-rules', {
        body: {
          name,
          metric,
          subject: subject ?? null,
          tenant,
          comparison: above === undefined ? 'below' : 'above',
          threshold: (above ?? below)!,
          ...bodyOf(options),
        },
      });
      shell.result(rule, () => `${name} created for ${metric}\n`);
    },
  );

  fields(
    alert
      .command('change')
      .description('change, enable or disable a rule')
      .argument('<name>')
      .option('--threshold <number>', 'fire past this value', parseNumber)
      .option('--on', 'enable the rule')
      .option('--off', 'disable the rule'),
  ).action(async (name: string, options: RuleOptions & { on?: boolean; off?: boolean }) => {
    const enabled = options.on ? true : options.off ? false : undefined;
    const rule = await shell.api.patch('/alert-rules/{rule}', {
      rule: name,
      body: { threshold: options.threshold, enabled, ...bodyOf(options) },
    });
    shell.result(
      rule,
      () => `${name} is ${rule.enabled ? 'on' : 'off'}, ${rule.comparison} ${rule.threshold}\n`,
    );
  });

  alert
    .command('delete')
    .alias('remove')
    .description('delete a rule')
    .argument('<name>')
    .action(async (name: string) => {
      await shell.api.delete('/alert-rules/{rule}', { rule: name });
      shell.result({ name }, () => `${name} deleted\n`);
    });

  alert
    .command('silence')
    .description('suppress the notifications of an alert for a time')
    .argument('<id>')
    .option('--for <duration>', 'how long, such as 2h', parseDurationSeconds, 3_600)
    .option('--end', 'end the silence')
    .action(async (id: string, options: { for: number; end?: boolean }) => {
      const seconds = options.end ? 0 : options.for;
      const view = await shell.api.post('/alerts/{id}/silence', { id, body: { seconds } });
      shell.result(view, ({ silencedUntil }) =>
        silencedUntil === null
          ? `${id} is no longer silenced\n`
          : `${id} is silenced until ${silencedUntil}\n`,
      );
    });
}

const words = (text: string): string[] => text.split(',').map((word) => word.trim());

function bodyOf(options: RuleOptions): Partial<Rule> {
  return {
    clearThreshold: options.clear,
    forSeconds: options.for,
    severity: options.severity,
    mailTo: options.mail,
    webhooks: options.webhook,
  };
}
