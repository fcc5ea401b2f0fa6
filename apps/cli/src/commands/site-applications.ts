import { DrvsError, type SiteApplication } from '@drvs/contracts';
import { parseDurationSeconds } from '@drvs/input';
import type { Command } from 'commander';
import type { Shell } from '../shell.js';
import { parseCount } from './runs.js';

const KEY = 'site.applications';

interface Definition {
  command: string;
  port: number;
  title?: string;
  startWithin?: number;
}

/** `app add` and `app remove`, which edit one setting. */
export function registerSiteApplications(app: Command, shell: Shell): void {
  const read = async (): Promise<SiteApplication[]> =>
    (await shell.api.get('/settings')).items.find(({ key }) => key === KEY)!.value as SiteApplication[];
  const write = (value: SiteApplication[]): Promise<object> =>
    shell.api.put('/settings/{key}', { key: KEY, body: { value } });
  app
    .command('add')
    .description('offer an application in all DRVMs, or replace its definition')
    .argument('<name>')
    .requiredOption('--command <line>', 'a shell command that serves it on 127.0.0.1, in the foreground')
    .requiredOption('--port <port>', 'the port on which it listens', parseCount)
    .option('--title <text>', 'shown in the portal; the default is its name')
    .option(
      '--start-within <duration>',
      'how long it may take to listen; the default is 5m',
      parseDurationSeconds,
    )
    .action(async (name: string, { command, port, title = name, startWithin }: Definition) => {
      const others = (await read()).filter((each) => each.name !== name);
      shell.result(
        await write([...others, { name, title, command, port, startSeconds: startWithin }]),
        () => `${name} added\n`,
      );
    });
  app
    .command('remove')
    .alias('rm')
    .description('stop offering an added application; its running instances go on')
    .argument('<name>')
    .action(async (name: string) => {
      const all = await read();
      if (!all.some((each) => each.name === name))
        throw new DrvsError('NotFound', `the site has added no application ${name}`, {
          hint: `See ${KEY} in \`drvs setting list\`.`,
        });
      shell.result(await write(all.filter((each) => each.name !== name)), () => `${name} removed\n`);
    });
}
