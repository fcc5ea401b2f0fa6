import type { RouteBody } from '@drvs/client';
import { RESTORE_MODES, type ScheduleView } from '@drvs/contracts';
import { type Command, Option } from 'commander';
import { usage } from '../failure.js';
import { renderFacts } from '../output/table.js';
import { formatAgo } from '../quantities.js';
import type { Shell } from '../shell.js';
import { type AtLimit, drainWithinOption, suspendOption, thenOption } from './drain-limit.js';

/** Kinds of plans that may be scheduled, and whether each names a node. */
const KINDS: Readonly<Record<string, boolean>> = {
  balance: false,
  consolidate: false,
  reallocate: false,
  power: false,
  drain: true,
  restore: true,
  evacuate: true,
};

interface CreateOptions {
  cron: string;
  timeZone: string;
  mode?: string;
  within?: number;
  then?: AtLimit;
  suspend?: boolean;
  missed: ScheduleView['missed'];
  disabled?: boolean;
}

export function registerSchedule(program: Command, shell: Shell): void {
  const schedule = program.command('schedule').description('manage plans that run on a schedule');

  schedule
    .command('list')
    .alias('ls')
    .description('list schedules and their next runs')
    .action(async () => {
      const schedules = await shell.api.list('/schedules');
      shell.table(
        schedules,
        'no schedules; for instance: drvs schedule create night --cron "0 2 * * *" consolidate',
        {
          NAME: 'name',
          PLAN: planText,
          CRON: 'cron',
          ZONE: 'timeZone',
          NEXT: ({ enabled, nextRuns }) => (enabled ? (nextRuns[0] ?? 'never') : 'stopped'),
          LAST: ({ lastRunAt }) => formatAgo(lastRunAt, Date.now()),
          OUTCOME: 'lastOutcome',
        },
      );
    });

  schedule
    .command('show')
    .description('show a schedule and its upcoming runs')
    .argument('<name>')
    .action(async (name: string) => {
      shell.result(await shell.api.get('/schedules/{schedule}', { schedule: name }), render);
    });

  schedule
    .command('create')
    .description('schedule a plan with a cron expression')
    .argument('<name>')
    .argument('<kind>', Object.keys(KINDS).join(', '))
    .argument('[node]', 'the node to drain, restore or evacuate')
    .requiredOption('--cron <expression>', 'minute, hour, day of the month, month, day of the week')
    .option(
      '--time-zone <zone>',
      'time zone of the cron expression, such as America/Argentina/Buenos_Aires',
      'UTC',
    )
    .addOption(new Option('--mode <mode>', 'restore mode').choices(RESTORE_MODES))
    .addOption(
      new Option('--missed <rule>', 'how to handle runs missed while the API was down')
        .choices(['skip', 'run-once'])
        .default('skip'),
    )
    .addOption(drainWithinOption('--within'))
    .addOption(thenOption())
    .addOption(suspendOption())
    .option('--disabled', 'create the schedule paused')
    .action(async (name: string, kind: string, node: string | undefined, options: CreateOptions) => {
      const namesNode = KINDS[kind];
      if (namesNode === undefined)
        throw usage(`unknown plan kind ${kind}`, `One of ${Object.keys(KINDS).join(', ')}.`);
      if (namesNode !== (node !== undefined))
        throw usage(namesNode ? `${kind} needs a node` : `${kind} does not take a node`);
      const { cron, timeZone, mode, missed, disabled } = options;
      const made = await shell.api.post('/schedules', {
        body: {
          name,
          cron,
          timeZone,
          missed,
          enabled: disabled !== true,
          plan: {
            kind,
            node,
            mode,
            withinSeconds: options.within,
            atLimit: options.then,
            suspend: options.suspend,
          } as RouteBody<'post', '/plans'>,
        },
      });
      shell.result(made, render);
    });

  for (const [word, enabled, text] of [
    ['stop', false, 'pause a schedule'],
    ['resume', true, 'resume a paused schedule'],
  ] as const) {
    schedule
      .command(word)
      .description(text)
      .argument('<name>')
      .action(async (name: string) => {
        shell.result(
          await shell.api.patch('/schedules/{schedule}', { schedule: name, body: { enabled } }),
          render,
        );
      });
  }

  schedule
    .command('run')
    .description('run a schedule now, in addition to its regular runs')
    .argument('<name>')
    .action(async (name: string) => {
      const after = await shell.api.post('/schedules/{schedule}/run', { schedule: name });
      shell.result(after, ({ lastOutcome, lastDetail, lastOperation }) => {
        const follow = lastOperation === null ? '' : `\nfollow it: drvs op wait ${lastOperation}`;
        return `${lastOutcome}: ${lastDetail}${follow}\n`;
      });
    });

  schedule
    .command('delete')
    .alias('rm')
    .description('delete a schedule')
    .argument('<name>')
    .action(async (name: string) => {
      await shell.api.delete('/schedules/{schedule}', { schedule: name });
      shell.result({ name }, () => `${name} deleted\n`);
    });
}

const planText = ({ plan: { kind, node, mode, withinSeconds, atLimit, suspend } }: ScheduleView): string =>
  [
    kind,
    node,
    mode,
    withinSeconds && `within ${withinSeconds} s`,
    atLimit && `then ${atLimit}`,
    suspend && 'suspend',
  ]
    .filter((word) => word !== undefined)
    .join(' ');

const render = (schedule: ScheduleView): string =>
  renderFacts([
    ['Name', schedule.name],
    ['Plan', planText(schedule)],
    ['Cron', `${schedule.cron} (${schedule.timeZone})`],
    ['Runs', schedule.enabled ? schedule.nextRuns.join(', ') || 'never' : 'stopped'],
    ['Missed', schedule.missed],
    ['Last', formatAgo(schedule.lastRunAt, Date.now())],
    ['Outcome', schedule.lastOutcome && `${schedule.lastOutcome}: ${schedule.lastDetail}`],
    ['Operation', schedule.lastOperation],
    ['Created by', schedule.createdBy],
  ]);
