import type { WebhookDeliveryView } from '@drvs/contracts';
import { type Command, Option } from 'commander';
import { Exit } from '../failure.js';
import { formatAgo } from '../quantities.js';
import type { Shell } from '../shell.js';

const LISTED = 100;

export function registerWebhook(program: Command, shell: Shell): void {
  const webhook = program
    .command('webhook')
    .description('manage webhooks, which send signed events to your URLs');
  const words = (text: string): string[] => text.split(',').map((word) => word.trim());

  webhook
    .command('create')
    .description('create a webhook; its signing secret is shown only once')
    .argument('<url>')
    .option('--events <kinds>', "comma-separated event kinds, such as 'drvm.*,node.down'", words)
    .option(
      '--tenant <department>',
      'the department whose events are sent (default for a supra-administrator: all)',
    )
    .option('--secret <secret>', 'your own signing secret, at least 16 characters')
    .option('--description <text>', 'a description of the webhook')
    .action(
      async (
        url: string,
        options: { events?: string[]; tenant?: string; secret?: string; description?: string },
      ) => {
        const made = await shell.api.post('/webhooks', { body: { url, ...options } });
        if (!shell.isJson) shell.note(`webhook ${made.id}; its secret is not shown again:`);
        shell.result(made, ({ secret }) => `${secret}\n`);
      },
    );

  webhook
    .command('list')
    .alias('ls')
    .description('list webhooks')
    .action(async () => {
      shell.table(await shell.api.list('/webhooks'), 'no webhooks', {
        ID: 'id',
        URL: 'url',
        EVENTS: ({ events }) => events.join(','),
        DEPARTMENT: 'tenant',
        STATE: 'state',
        WAITING: 'pending',
        DEAD: 'dead',
        DELIVERED: ({ lastSuccessAt }) => formatAgo(lastSuccessAt, Date.now()),
      });
    });

  webhook
    .command('show')
    .description('show a webhook')
    .argument('<id>')
    .action(async (id: string) => {
      const view = await shell.api.get('/webhooks/{id}', { id });
      shell.facts(view, [
        ['Id', view.id],
        ['Url', view.url],
        ['Events', view.events.join(', ')],
        ['Department', view.tenant],
        ['Description', view.description],
        ['State', view.state],
        ['Waiting', String(view.pending)],
        ['Dead-lettered', String(view.dead)],
        ['Failed attempts', view.failures === 0 ? null : `${view.failures}, the last: ${view.lastError}`],
        ['Delivered last', view.lastSuccessAt],
        ['By', view.createdBy],
        ['Since', view.createdAt],
      ]);
    });

  webhook
    .command('test')
    .description('send a test event now; exit 1 if delivery fails')
    .argument('<id>')
    .action(async (id: string) => {
      const outcome = await shell.api.post('/webhooks/{id}/test', { id });
      shell.result(outcome, ({ delivered, status, error, milliseconds }) =>
        delivered ? `delivered: ${status} in ${milliseconds} ms\n` : `not delivered: ${error}\n`,
      );
      if (!outcome.delivered) throw new Exit(1);
    });

  for (const [name, enabled, description] of [
    ['enable', true, 'enable a webhook for events from now on'],
    ['disable', false, 'disable a webhook'],
  ] as const) {
    webhook
      .command(name)
      .description(description)
      .argument('<id>')
      .action(async (id: string) => {
        const view = await shell.api.patch('/webhooks/{id}', { id, body: { enabled } });
        shell.result(view, ({ state }) => `${id}: ${state}\n`);
      });
  }

  webhook
    .command('delete')
    .alias('remove')
    .description('delete a webhook and discard its pending deliveries')
    .argument('<id>')
    .action(async (id: string) => {
      await shell.api.delete('/webhooks/{id}', { id });
      shell.result({ id }, () => `${id} deleted\n`);
    });

  webhook
    .command('deliveries')
    .description('list past and pending deliveries, newest first')
    .argument('<id>')
    .addOption(new Option('--state <state>').choices(['pending', 'delivered', 'dead']))
    .action(async (id: string, options: { state?: WebhookDeliveryView['state'] }) => {
      shell.table(
        await shell.api.list('/webhooks/{id}/deliveries', { id, query: options, max: LISTED }),
        'no deliveries',
        {
          ID: 'id',
          EVENT: 'event',
          KIND: 'kind',
          STATE: 'state',
          ATTEMPTS: 'attempts',
          STATUS: 'status',
          AT: ({ endedAt, createdAt }) => endedAt ?? createdAt,
          ERROR: ({ error }) => error ?? '',
        },
      );
    });

  webhook
    .command('redeliver')
    .description('retry a delivery, or all dead-lettered deliveries with all-dead')
    .argument('<id>')
    .argument('<delivery>', 'the delivery number, or all-dead')
    .action(async (id: string, delivery: string) => {
      const response = await shell.api.post('/webhooks/{id}/deliveries/{delivery}/redeliver', {
        id,
        delivery,
      });
      shell.result(response, ({ queued }) => `${queued} queued for redelivery\n`);
    });
}
