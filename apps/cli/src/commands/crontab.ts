import { createReadStream } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { MAX_CRONTAB_BYTES } from '@drvs/contracts';
import type { Command } from 'commander';
import { isLocalFile } from '../api/upload.js';
import { Failure } from '../failure.js';
import type { Shell } from '../shell.js';

export function registerCrontab(program: Command, shell: Shell): void {
  const crontab = program
    .command('crontab')
    .description('your recurring jobs in a linux DRVM, as scrontab has them there');
  crontab
    .command('show')
    .description('print your crontab')
    .argument('<drvm>')
    .action(async (drvm: string) => {
      const found = await shell.api.get('/drvms/{drvm}/crontab', { drvm });
      if (found.text === null) shell.note('no crontab');
      shell.result(found, ({ text }) => text ?? '');
    });
  crontab
    .command('set')
    .description('replace your crontab')
    .argument('<drvm>')
    .argument('<file>', 'a local file; - for standard input')
    .action(async (drvm: string, file: string) => {
      const body = { text: await textOf(shell, file) };
      shell.result(await shell.api.put('/drvms/{drvm}/crontab', { drvm, body }), ({ text, timeZone }) =>
        text === null ? 'crontab removed\n' : `crontab installed; its default time zone is ${timeZone}\n`,
      );
    });
  crontab
    .command('remove')
    .alias('rm')
    .description('remove your crontab; its running jobs go on')
    .argument('<drvm>')
    .option('-y, --yes', 'do not ask')
    .action(async (drvm: string, { yes }: { yes?: boolean }) => {
      await shell.confirm(`Remove your crontab in ${drvm}?`, yes);
      const body = { text: '' };
      shell.result(await shell.api.put('/drvms/{drvm}/crontab', { drvm, body }), () => 'crontab removed\n');
    });
}

async function textOf(shell: Shell, file: string): Promise<string> {
  if (file !== '-' && !(await isLocalFile(file))) throw new Failure('NotFound', `there is no file ${file}`);
  const bytes =
    file === '-'
      ? await shell.readStdin(MAX_CRONTAB_BYTES)
      : await buffer(createReadStream(file, { end: MAX_CRONTAB_BYTES }));
  if (bytes.length <= MAX_CRONTAB_BYTES) return Buffer.from(bytes).toString();
  throw new Failure('PayloadTooLarge', `${file} is larger than ${MAX_CRONTAB_BYTES / 1_024} KiB`, {
    hint: 'Move long commands into scripts.',
  });
}
