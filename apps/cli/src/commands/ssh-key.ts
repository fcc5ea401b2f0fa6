import { Command } from 'commander';
import { usage } from '../failure.js';
import { readInputText } from '../input-file.js';
import { formatAgo } from '../quantities.js';
import { Shell } from '../shell.js';

const MAX_KEY_BYTES = 16_384;

export function registerSshKey(program: Command, shell: Shell): void {
  const keys = program
    .command('ssh-key')
    .description('manage the public keys with which you reach DRVMs by SSH');

  async function howToConnect(): Promise<string> {
    const { port, fingerprint } = await shell.api.get('/ssh');
    if (port === null) return 'SSH is off; the operator turns it on with DRVS_SSH_PORT';
    return `connect with: ssh -p ${port} DRVM@${new URL(shell.api.url).hostname}\nhost key: ${fingerprint}`;
  }

  keys
    .command('add')
    .description('add a public key to your account')
    .argument('<file>', 'such as ~/.ssh/id_ed25519.pub (- for standard input)')
    .option('--name <name>', "default: the key's comment")
    .action(async (file: string, { name }: { name?: string }) => {
      const key = await readInputText(shell, file, MAX_KEY_BYTES);
      if (/PRIVATE KEY|^PuTTY-User-Key/.test(key))
        throw usage(`${file} is a private key, and was not sent`, 'Give the file whose name ends in .pub.');
      const added = await shell.api.post('/ssh/keys', { body: { key, name } });
      const how = await howToConnect();
      shell.result(added, () => `${added.fingerprint} added\n${how}\n`);
    });

  keys
    .command('list')
    .alias('ls')
    .description("list your keys, or a user's, and show how to connect")
    .option('--user <name>', 'whose keys')
    .action(async (query: { user?: string }) => {
      shell.table(
        (await shell.api.get('/ssh/keys', { query })).items,
        'no keys; add one with `drvs ssh-key add ~/.ssh/id_ed25519.pub`',
        {
          ID: 'id',
          NAME: 'name',
          FINGERPRINT: 'fingerprint',
          USED: ({ lastUsedAt }) => (lastUsedAt ? formatAgo(lastUsedAt, Date.now()) : 'never'),
        },
      );
      if (!shell.isJson) shell.note(await howToConnect());
    });

  keys
    .command('remove')
    .alias('rm')
    .description('remove a key, and end its connections')
    .argument('<key>', 'its id or name')
    .option('--user <name>', 'whose key')
    .action(async (id: string, query: { user?: string }) => {
      await shell.api.delete('/ssh/keys/{id}', { id, query });
      shell.result({ id }, () => `${id} removed\n`);
    });
}
