import type { SettingView } from '@drvs/contracts';
import type { Command } from 'commander';
import type { Shell } from '../shell.js';
import { jsonOrText } from './json-or-text.js';

export function registerSetting(program: Command, shell: Shell): void {
  const setting = program
    .command('setting')
    .description('limits and servers that hold for the whole cluster');
  const line = ({ key, value }: SettingView): string => `${key} = ${JSON.stringify(value)}\n`;

  setting
    .command('list')
    .alias('ls')
    .description('what may be set, and what holds now')
    .action(async () => {
      const { items } = await shell.api.get('/settings');
      shell.table(
        items,
        {
          KEY: ({ key }) => key,
          VALUE: ({ value }) => JSON.stringify(value),
          SET: ({ isDefault }) => (isDefault ? 'no' : 'yes'),
          WHAT: ({ about }) => about,
        },
        'no settings',
      );
    });

  setting
    .command('set')
    .description('set one')
    .argument('<key>')
    .argument('<value>', 'in JSON; a word by itself is a text')
    .action(async (key: string, value: string) => {
      shell.answer(await shell.api.put('/settings/{key}', { key, body: { value: jsonOrText(value) } }), line);
    });

  setting
    .command('unset')
    .description('go back to what holds without it')
    .argument('<key>')
    .action(async (key: string) => {
      shell.answer(await shell.api.delete('/settings/{key}', { key }), line);
    });
}
