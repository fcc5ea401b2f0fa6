import type { RouteQuery } from '@drvs/client';
import type { OperationLogPage, OperationLogView, OperationView } from '@drvs/contracts';
import type { Command } from 'commander';
import { FOLLOW_RETRY_MS } from '../api/client.js';
import { onOneLine, renderFacts, renderSection } from '../output/table.js';
import { formatAgo, formatMs, noteRange, parseTime } from '../quantities.js';
import type { Shell } from '../shell.js';

/** Lists go back this far unless --all. */
const LISTED = 50;
/** A request for more of a log waits so long; then the next is made. */
const FOLLOW_SECONDS = 20;

export function registerOperation(program: Command, shell: Shell): void {
  const op = program.command('op').description('manage background operations');

  op.command('list')
    .alias('ls')
    .description(`list the last ${LISTED} operations`)
    .option('--drvm <drvm>', 'only operations on this DRVM')
    .option('--state <state>', 'queued, running, succeeded, failed, cancelled or compensated')
    .option('--kind <kind>', 'such as drvm.create or plan.apply')
    .option('--subject <subject>', 'the subject or a prefix of it, such as drvm/fisica')
    .option('--actor <who>', 'only operations requested by this actor')
    .option('--from <time>', 'only operations requested since this time', parseTime)
    .option('--to <time>', 'only operations requested before this time', parseTime)
    .option('--all', 'list all operations')
    .action(async ({ all, ...filter }: RouteQuery<'get', '/operations'> & { all?: boolean }) => {
      noteRange(shell, filter);
      const views = await shell.api.list('/operations', {
        query: filter,
        max: all ? Number.POSITIVE_INFINITY : LISTED,
      });
      shell.table(views, 'no operations', {
        ID: 'id',
        KIND: 'kind',
        SUBJECT: 'subject',
        STATE: 'state',
        DONE: ({ progress }) => `${Math.floor(progress * 100)}%`,
        BY: 'requestedBy',
        STARTED: ({ createdAt }) => formatAgo(createdAt, Date.now()),
      });
    });

  op.command('show')
    .description('show an operation and its steps')
    .argument('<id>')
    .action(async (id: string) => shell.result(await shell.api.get('/operations/{id}', { id }), render));

  op.command('wait')
    .description('wait for an operation to finish; exit 1 unless it succeeds')
    .argument('<id>')
    .action(async (id: string) => {
      const view = await shell.follow(await shell.api.get('/operations/{id}', { id }));
      shell.result(view, render);
    });

  op.command('logs')
    .description('show the log of an operation')
    .argument('<id>')
    .option('-f, --follow', 'stream the log until the operation finishes')
    .action(async (id: string, options: { follow?: boolean }) => {
      const { api } = shell;
      for (let cursor: string | null = null; ;) {
        const page: OperationLogPage = await api.get('/operations/{id}/logs', {
          id,
          query: { cursor, limit: 500, waitSeconds: options.follow ? FOLLOW_SECONDS : 0 },
          retryMs: options.follow ? FOLLOW_RETRY_MS : undefined,
        });
        // One value a line, so that what follows can be read as it comes.
        for (const line of page.items)
          shell.out(shell.isJson ? `${JSON.stringify(line)}\n` : renderLine(line));
        cursor = page.nextCursor;
        if (page.ended || (!options.follow && page.items.length === 0)) return;
      }
    });

  op.command('continue')
    .description('report that the node maintenance an operation is waiting for is done or has failed')
    .argument('<id>')
    .argument('[nodes...]', 'default: all nodes that the operation is waiting for')
    .option('--failed <reason>', 'report a failure: the nodes stay drained, and no further nodes are started')
    .action(async (id: string, nodes: string[], { failed }: { failed?: string }) => {
      const body = { nodes: nodes.length > 0 ? nodes : undefined, failure: failed };
      const view = await shell.api.post('/operations/{id}/continue', { id, body });
      shell.result(view, () => `${id}: ${view.state}\n`);
    });

  for (const [action, description] of [
    ['cancel', 'cancel an operation and roll it back'],
    ['retry', 'retry a failed operation'],
  ] as const) {
    op.command(action)
      .description(description)
      .argument('<id>')
      .action(async (id: string) => {
        const view = await shell.api.post(`/operations/{id}/${action}`, { id });
        const isCancelling = action === 'cancel' && view.endedAt === null;
        shell.result(view, () => `${id}: ${isCancelling ? 'cancelling' : view.state}\n`);
      });
  }
}

const renderLine = ({ at, step, level, text }: OperationLogView): string =>
  `${at}  ${level === 'info' ? '' : `${level.toUpperCase()}  `}${step === null ? '' : `${onOneLine(step)}: `}${onOneLine(text)}\n`;

function render(view: OperationView): string {
  const took = (from: string | null, to: string | null): string =>
    from === null ? '-' : formatMs((to === null ? Date.now() : Date.parse(to)) - Date.parse(from));
  return (
    renderFacts([
      ['Id', view.id],
      ['Kind', view.kind],
      ['Subject', view.subject],
      ['State', `${view.state} (${Math.floor(view.progress * 100)}%)`],
      ['By', view.requestedBy],
      ['Request', view.requestId],
      ['Started', view.createdAt],
      ['Deadline', view.deadlineAt],
      ['Took', took(view.createdAt, view.endedAt)],
      ['Waits for', view.awaits?.length ? `the work on ${view.awaits.join(', ')}` : null],
      ['Error', view.error && `${view.error.message} (${view.error.code})`],
      ['Hint', view.error?.hint],
      ...(view.lostProcesses ?? []).map(
        ({ drvm, pid, command, reason, isRestarted }) =>
          [isRestarted ? 'Restarted' : 'Lost', `${drvm}/${pid} ${command}: ${reason}`] as const,
      ),
      ['Result', view.result == null ? null : JSON.stringify(view.result)],
    ]) +
    renderSection('', view.steps, {
      STEP: 'name',
      STATE: 'state',
      TOOK: ({ startedAt, endedAt }) => took(startedAt, endedAt),
      ERROR: ({ error }) => error ?? '',
    })
  );
}
