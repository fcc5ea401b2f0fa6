import { existsSync } from 'node:fs';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { bodyOf, EXIT_INTERRUPTED, Exit, Failure } from '../failure.js';
import { renderColumns } from '../output/table.js';
import type { Shell } from '../shell.js';
import { type DataFolder, dataFolder, readStack } from '../stack/data-folder.js';
import { assertPurgeable, keptRunning, purge, stopStack } from '../stack/down.js';
import { LISTEN_ADDRESSES } from '../stack/exposure.js';
import { DRVS, defaultData, repositoryRoot } from '../stack/repository.js';
import { isSupervised, readRunFile } from '../stack/run-file.js';
import { statusOf } from '../stack/status.js';
import { type UpOptions, type UpResult, up } from '../stack/up.js';

const FOREGROUND_POLL_MS = 500;
const DATA_HELP = 'data folder (default: .drvs in a checkout, else ~/.local/share/drvs/stack)';

function parsePort(text: string): number {
  const port = Number(text);
  if (!/^\d+$/.test(text) || port < 1 || port > 65_535)
    throw new InvalidArgumentError('A port is 1 to 65535.');
  return port;
}

function parseCount(text: string): number {
  if (!/^\d{1,4}$/.test(text)) throw new InvalidArgumentError('It is not a number.');
  return Number(text);
}

export function registerStack(program: Command, shell: Shell): void {
  const folderOf = (options: { data?: string }): DataFolder =>
    dataFolder(options.data ?? defaultData(repositoryRoot()));

  program
    .command('up')
    .description('start a complete cluster on this machine')
    .option('--nodes <count>', 'number of nodes to run on this machine (default: 3)', parseCount)
    .option('--port <port>', 'port of the portal and the API (default: 3000)', parsePort)
    .addOption(
      new Option('--listen <address>', '0.0.0.0 or :: serves other machines too').choices(LISTEN_ADDRESSES),
    )
    .option('--tls', "serve HTTPS with the cluster's own certificate")
    .option('--no-tls', 'serve plain HTTP again')
    .option('--tls-cert <file>', "serve HTTPS with the site's certificate and chain")
    .option('--tls-key <file>', 'the key of that certificate')
    .option('--data <dir>', DATA_HELP)
    .option('-d, --detach', 'return once everything is healthy; `drvs down` stops it')
    .option(
      '--demo',
      'create a demo department with some jobs, or without root with a WebAssembly program (the default)',
    )
    .option('--no-demo', 'do not create the demo, also at later starts')
    .option('--no-portal', 'do not start the web portal')
    .option('--restore <repository>', 'restore the database and the secret from a backup repository')
    .option('--backup <id>', 'with --restore: the control plane backup to use (default: the newest)')
    .action(async (options: Omit<UpOptions, 'data'> & { data?: string; detach?: boolean }) => {
      const root = repositoryRoot();
      const folder = folderOf(options);
      const result = await up(shell, root, { ...options, data: folder.root });
      if (result.publicUrl?.startsWith('http:') && !shell.env.DRVS_TRUST_PROXY)
        shell.note('warning: passwords and tokens cross the network unencrypted; add --tls');
      const demo = (await readStack(folder))?.demo?.drvm;
      const where = folder.root === folderOf({}).root ? '' : ` --data ${folder.root}`;
      shell.result(result, () => renderUp(result, demo, where));
      if (!options.detach && !result.wasRunning) await stayInForeground(shell, root, folder);
    });

  program
    .command('down')
    .description('stop what `up` started; programs are suspended, and continue at the next `up`')
    .option('--data <dir>', DATA_HELP)
    .option('--no-suspend', 'end the programs instead')
    .option('--purge', 'also delete its data')
    .option('-y, --yes', 'delete data without asking, and end the programs that cannot be saved')
    .action(async (options: { data?: string; suspend: boolean; purge?: boolean; yes?: boolean }) => {
      const root = repositoryRoot();
      const folder = folderOf(options);
      if (options.purge) {
        await assertPurgeable(folder);
        await shell.confirm(
          `Remove all data in ${folder.root}, with every DRVM, user and file?`,
          options.yes,
        );
      }
      using _ = shell.interrupts.take((_signal, count) => {
        if (count === 1) shell.note('stopping; another ^C exits before everything has stopped');
        else shell.exit(EXIT_INTERRUPTED);
      });
      const suspend = options.suspend && !options.purge;
      const unsaved = options.yes ? 'end' : 'keep';
      const { ran, running } = await stopStack(root, folder, (text) => shell.note(text), {
        suspend,
        unsaved,
      });
      if (running.size > 0) throw keptRunning(running);
      if (options.purge) await purge(folder);
      if (options.purge && existsSync(folder.backups))
        shell.note(`the backups in ${folder.backups} are kept`);
      shell.result({ stopped: ran, purged: options.purge === true, data: folder.root }, () =>
        [
          ran ? 'stopped' : `nothing was running in ${folder.root}`,
          options.purge ? `, ${folder.root} removed` : '',
          '\n',
        ].join(''),
      );
    });

  program
    .command('status')
    .description('show the health of each local component; exit 1 unless all are healthy')
    .option('--data <dir>', DATA_HELP)
    .action((options: { data?: string }) => {
      const folder = folderOf(options);
      const status = statusOf(folder);
      shell.result(status, () => {
        if (status.parts.length === 0)
          return `nothing is running (${folder.root}); start it with \`drvs up\`\n`;
        const table = renderColumns(status.parts, {
          PART: 'name',
          STATE: 'state',
          PID: 'pid',
          DETAIL: 'detail',
        });
        return `${table}\n${status.healthy ? 'healthy' : 'not healthy'}: ${status.url}\n`;
      });
      if (!status.healthy) throw new Exit(1);
    });
}

/** @param where the option that names the data folder, unless that is the default */
function renderUp(result: UpResult, demo: string | undefined, where: string): string {
  const next = ['drvm list', ...(demo ? [`ps ${demo}`] : []), `status${where}`, `down${where}`];
  const lines = [
    result.wasRunning ? 'DRVS is already running' : 'DRVS is up',
    '',
    `  portal and API   ${result.url}`,
    ...(result.publicUrl ? [`  also at          ${result.publicUrl}`] : []),
    ...(result.user ? [`  user             ${result.user}`] : []),
    ...(result.password
      ? [`  password         ${result.password}   (shown this once; keep it)`]
      : result.user
        ? [
            `  password         was shown at the first start; a new one: ${DRVS} user password ${result.user} --secret-file ${dataFolder(result.data).apiSecretFile}`,
          ]
        : []),
    `  data and logs    ${result.data}`,
    '',
    `  ${next.map((command) => `${DRVS} ${command}`).join('    ')}`,
  ];
  return `${lines.join('\n')}\n`;
}

/** The stack lives as long as this command; ^C, or closing the terminal, stops it. */
async function stayInForeground(shell: Shell, root: string, folder: DataFolder): Promise<void> {
  shell.note('\nrunning; ^C stops it');
  let isStopping = false;
  using _ = shell.interrupts.take((_signal, count) => {
    if (count > 1) {
      if (count > 2) shell.exit(EXIT_INTERRUPTED);
      shell.note('stopping; another ^C exits before everything has stopped');
      return;
    }
    isStopping = true;
    shell.note('\nstopping');
    stopStack(root, folder, (text) => shell.note(text))
      .then(({ running }) => {
        if (running.size > 0) throw keptRunning(running);
        shell.exit(0);
      })
      .catch((error: unknown) => {
        const { message, hint } = bodyOf(error);
        shell.note(`error: ${message}${hint ? `\nhint:  ${hint}` : ''}`);
        shell.exit(1);
      });
  });
  for (;;) {
    await new Promise((resolve) => setTimeout(resolve, FOREGROUND_POLL_MS));
    if (isStopping || isSupervised(readRunFile(folder))) continue;
    // `down` elsewhere removes run.json last; a supervisor that was killed leaves it.
    if (readRunFile(folder) === null) {
      shell.note('it was stopped');
      return;
    }
    throw new Failure(
      'SupervisorEnded',
      'the supervisor was killed; the components keep running without it',
      {
        hint: `\`${DRVS} up\` resumes supervising them, \`${DRVS} down\` stops them.`,
      },
    );
  }
}
