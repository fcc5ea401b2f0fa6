import type { MailTestView } from '@drvs/contracts';
import type { Command } from 'commander';
import { Failure } from '../failure.js';
import { formatAgo } from '../quantities.js';
import type { Shell } from '../shell.js';

export const describeMailTest = ({ recipient, error }: MailTestView): string =>
  error === null
    ? `the mail server accepted a test message to ${recipient}`
    : `the test message to ${recipient} failed: ${error}`;

export function registerMail(program: Command, shell: Shell): void {
  const mail = program.command('mail').description('test the mail server, and list undelivered mail');

  mail
    .command('test')
    .description('send a test message')
    .argument('[address]', "the recipient (default: your address, or else the sender's)")
    .action(async (to: string | undefined) => {
      const result = await shell.api.post('/mail/test', { body: { to } });
      if (result.error !== null)
        throw new Failure('OperationFailed', describeMailTest(result), {
          hint: 'Check the recipient, and mail.smtp in `drvs setting list`.',
        });
      shell.result(result, () => `${describeMailTest(result)}\n`);
    });

  mail
    .command('failures')
    .description('list the mail of the last week that was not delivered')
    .action(async () => {
      shell.table((await shell.api.get('/mail/failures')).items, 'no undelivered mail', {
        QUEUED: ({ queuedAt }) => formatAgo(queuedAt, Date.now()),
        ORIGIN: ({ origin, name }) => [origin, name].filter(Boolean).join(' ') || '-',
        TO: 'recipient',
        STATE: ({ isRetried }) => (isRetried ? 'retrying' : 'failed'),
        ERROR: 'error',
      });
    });
}
