import { linesIn, serverSentEvents } from '@drvs/client';
import type { EventView } from '@drvs/contracts';
import type { Command } from 'commander';
import { FOLLOW_RETRY_MS, isPassing, sleep } from '../api/client.js';
import { Failure } from '../failure.js';
import type { Shell } from '../shell.js';

const LISTED = 100;
const RECONNECT_PAUSE_MS = 500;

export function registerEvent(program: Command, shell: Shell): void {
  program
    .command('events')
    .description(`list the last ${LISTED} events of nodes, DRVMs, processes and migrations`)
    .option('-f, --follow', 'stream new events')
    .option('--since <id>', 'only events after this one')
    .action(async (options: { follow?: boolean; since?: string }) => {
      const { api } = shell;
      if (!options.follow) {
        const latest = { since: options.since, order: 'newest' } as const;
        const events = (await api.list('/events', { query: latest, max: LISTED })).reverse();
        shell.table(events, 'no events', { AT: 'at', KIND: 'kind', WHERE: where, WHAT: 'text' });
        return;
      }
      let last = options.since ?? null;
      for (let lastHeardAt = performance.now(); ;) {
        try {
          const response = await api.open('get', '/events', {
            headers: { accept: 'text/event-stream', ...(last === null ? {} : { 'last-event-id': last }) },
            query: { since: last },
            retryMs: FOLLOW_RETRY_MS,
          });
          for await (const event of serverSentEvents(linesIn(response))) {
            lastHeardAt = performance.now();
            const view = JSON.parse(event.data) as EventView;
            last = event.id ?? view.id;
            // One value a line, so that what follows can be read as it comes.
            shell.out(
              shell.isJson
                ? `${JSON.stringify(view)}\n`
                : `${view.at}  ${view.kind}  ${where(view)}  ${view.text}\n`,
            );
          }
        } catch (error) {
          if (!isPassing(error)) throw error;
        }
        if (performance.now() - lastHeardAt > FOLLOW_RETRY_MS) {
          throw new Failure('ApiUnreachable', 'lost the event stream: the API is not responding');
        }
        await sleep(RECONNECT_PAUSE_MS);
      }
    });
}

const where = ({ tenant, drvm, node }: EventView): string =>
  [tenant, drvm, node].filter((part) => part !== null).join('/') || '-';
