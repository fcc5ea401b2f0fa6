import type { SettingView } from '@drvs/contracts';
import type { Command } from 'commander';
import { renderFacts } from '../output/table.js';
import { formatInstant } from '../quantities.js';
import type { Shell } from '../shell.js';
import { jsonOrText } from './json-or-text.js';
import { describeMailTest } from './mail.js';

export function registerSetting(program: Command, shell: Shell): void {
  const setting = program.command('setting').description('manage cluster-wide limits and server settings');
  const line = ({ key, value }: SettingView): string => `${key} = ${JSON.stringify(value)}\n`;

  program
    .command('site')
    .description("show the site's announcement, support link, next maintenance and default kind of DRVM")
    .action(async () =>
      shell.result(
        await shell.api.get('/site'),
        ({ announcement, supportUrl, maintenanceAt, defaultDvos, lacksLinux }) =>
          renderFacts([
            ['Announcement', announcement ?? 'none'],
            ['Support', supportUrl],
            ['Next maintenance', maintenanceAt && formatInstant(maintenanceAt)],
            ['Default DVOS', lacksLinux ? 'mol, because no node offers linux' : defaultDvos],
          ]),
      ),
    );

  setting
    .command('list')
    .alias('ls')
    .description('list settings and their current values')
    .action(async () => {
      const { items } = await shell.api.get('/settings');
      shell.table(items, 'no settings', {
        KEY: 'key',
        VALUE: ({ value }) => JSON.stringify(value),
        SET: ({ isDefault }) => (isDefault ? 'no' : 'yes'),
        DESCRIPTION: 'about',
      });
    });

  setting
    .command('set')
    .description('change a setting')
    .argument('<key>')
    .argument('<value>', 'a JSON value; anything else is taken as a string')
    .action(async (key: string, value: string) => {
      const saved = await shell.api.put('/settings/{key}', { key, body: { value: jsonOrText(value) } });
      shell.result(saved, line);
      const { mailTest } = saved;
      if (mailTest) shell.note(`${mailTest.error === null ? '' : 'warning: '}${describeMailTest(mailTest)}`);
    });

  setting
    .command('unset')
    .description('reset a setting to its default')
    .argument('<key>')
    .action(async (key: string) => {
      shell.result(await shell.api.delete('/settings/{key}', { key }), line);
    });
}
