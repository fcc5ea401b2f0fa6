import { spawn } from 'node:child_process';
import { createReadStream, existsSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { PassThrough, type Readable } from 'node:stream';
import type { ImageView, OperationView } from '@drvs/contracts';
import { type Command, Option } from 'commander';
import { isLocalFile } from '../api/upload.js';
import { Failure, usage } from '../failure.js';
import { hardwareText } from '../output/drvm-text.js';
import { renderFacts } from '../output/table.js';
import { formatAgo, formatBytes } from '../quantities.js';
import type { Shell } from '../shell.js';
import { printLog } from './build-log.js';
import { noWait } from './no-wait.js';
import { noteWarnings } from './warnings.js';

interface CreateOptions {
  tenant?: string;
  wait: boolean;
}

interface BuildOptions extends CreateOptions {
  from: string;
  run?: string[];
  env?: string[];
  networkOf?: string;
}

const collect = (value: string, before: string[] = []): string[] => [...before, value];

export function registerImage(program: Command, shell: Shell): void {
  const image = program.command('image').description('manage the images of linux and vm DRVMs');
  const creating = (name: string, description: string): Command =>
    image
      .command(name)
      .description(description)
      .argument('<name>', 'the name of the new image')
      .addOption(new Option('--tenant <department>', 'the department (default: your own)'))
      .addOption(noWait());

  creating(
    'import',
    'import an OCI layout, a `docker save` archive, a root tarball, a disk, an OVA or an ISO',
  )
    .argument(
      '<file>',
      'a file (plain, gzip, xz or zstd), the folder of an OCI layout, or - for standard input',
    )
    .action(async (name: string, file: string, { tenant, wait }: CreateOptions) => {
      const archive = await archiveAt(shell, file);
      const operation = await shell.api.post('/images/import', {
        query: { name, tenant, fileName: /[^/\\]*\.vmdk[^/\\]*$/i.exec(file)?.[0] },
        ...archive,
        retryMs: 0,
      });
      await showCreated(shell, operation, wait);
    });

  image
    .command('capture')
    .description(
      "make an image of a guest's disk, with empty homes; each copy gets its own host keys and machine id",
    )
    .argument('<name>', 'the name of the new image')
    .argument('<drvm>')
    .argument('[guest]', 'its name', 'guest1')
    .option('--as-is', 'accept a guest without an agent, whose copies keep its host keys and machine id')
    .option('--with-homes', 'keep the files of /home, /root and /tmp, for everybody who uses the image')
    .addOption(noWait())
    .action(
      async (
        name: string,
        from: string,
        guest: string,
        { wait, ...options }: { asIs?: boolean; withHomes?: boolean; wait: boolean },
      ) => {
        await showCreated(
          shell,
          await shell.api.post('/images/capture', { body: { name, from, guest, ...options } }),
          wait,
        );
      },
    );

  creating('pull', 'pull an image from an allowed registry')
    .argument('<reference>', 'HOST[:PORT]/PATH, and :TAG or @DIGEST')
    .action(async (name: string, reference: string, { tenant, wait }: CreateOptions) => {
      await showCreated(
        shell,
        await shell.api.post('/images/pull', { body: { name, tenant, reference } }),
        wait,
      );
    });

  creating('build', 'run commands on a copy of an image, and store the result')
    .requiredOption('--from <image>', 'the base image')
    .option('--run <command>', 'a shell command, run as root (repeatable)', collect)
    .option('--env <name=value>', 'set a variable for the commands and for tasks (repeatable)', collect)
    .option('--network-of <drvm>', "allow the outbound connections of this DRVM's grant (default: none)")
    .action(async (name: string, { run: commands = [], env: environment, wait, ...rest }: BuildOptions) => {
      if (commands.length === 0 && environment === undefined)
        throw usage('--run or --env is required', "For instance: --run 'pip install numpy'");
      const operation = await shell.api.post('/images/build', {
        body: { name, commands, environment, ...rest },
      });
      await showCreated(shell, operation, wait, () => printLog(shell, operation.id));
    });

  image
    .command('list')
    .alias('ls')
    .description('list images')
    .option('--tenant <department>', 'only those of this department')
    .action(async (query: { tenant?: string }) => {
      shell.table(
        await shell.api.list('/images', { query }),
        'no images; `host`, the built-in one, is always available',
        {
          NAME: 'name',
          DEPARTMENT: 'tenant',
          DIGEST: ({ digest }) => digest.slice(0, 19),
          SIZE: ({ sizeBytes }) => formatBytes(sizeBytes),
          DRVMS: ({ drvms }) => String(drvms.length),
          CREATED: ({ createdAt }) => formatAgo(createdAt, Date.now()),
        },
      );
    });

  image
    .command('show')
    .description('show an image')
    .argument('<image>')
    .action(async (name: string) =>
      shell.result(await shell.api.get('/images/{image}', { image: name }), render),
    );

  image
    .command('delete')
    .description('delete an image that no DRVM uses')
    .argument('<image>')
    .option('-y, --yes', 'do not ask for confirmation')
    .addOption(noWait())
    .action(async (name: string, { yes, wait }: { yes?: boolean; wait: boolean }) => {
      await shell.confirm(
        `Delete the image ${name}? Backups that DRVS 0.2.0 made of DRVMs with it need it to be restored.`,
        yes,
      );
      const ended = await shell.ended(await shell.api.delete('/images/{image}', { image: name }), wait);
      if (ended) shell.result(ended.result, () => `${name} is deleted\n`);
    });
}

async function archiveAt(
  shell: Shell,
  path: string,
): Promise<{ bytes: () => Readable; headers?: Record<string, string> }> {
  if (path === '-') return { bytes: () => shell.stdin };
  const info = await stat(path).catch(() => null);
  if (info?.isDirectory()) {
    if (existsSync(join(path, 'oci-layout'))) return { bytes: () => packed(path) };
    throw usage(
      `${path} is a folder, but not an OCI layout`,
      `For a root: tar -C ${path} -c . | drvs image import NAME -`,
    );
  }
  if (!(await isLocalFile(path))) throw new Failure('FileUnreadable', `${path} does not exist`);
  return {
    bytes: () => createReadStream(path, { highWaterMark: 2 ** 20 }),
    headers: { 'content-length': String(info!.size) },
  };
}

function packed(folder: string): Readable {
  const archive = new PassThrough();
  const tar = spawn('tar', ['-cf', '-', '-C', folder, '.'], {
    stdio: ['ignore', 'pipe', 'inherit'],
    // Otherwise the tar of macOS adds a `._NAME` member for each file with extended attributes.
    env: { ...process.env, COPYFILE_DISABLE: '1' },
  });
  const fail = () => archive.destroy(new Failure('FileUnreadable', `tar could not read ${folder}`));
  tar.on('error', fail).on('close', (code) => (code === 0 ? archive.end() : fail()));
  return tar.stdout.pipe(archive, { end: false }).on('close', () => tar.kill());
}

async function showCreated(
  shell: Shell,
  operation: OperationView,
  wait: boolean,
  beside?: () => Promise<void>,
) {
  const following = wait ? beside?.() : undefined;
  const [outcome] = await Promise.allSettled([shell.ended(operation, wait), following]);
  if (outcome.status === 'rejected') throw outcome.reason;
  if (!outcome.value) return;
  noteWarnings(shell, outcome.value.result);
  const { imageId } = outcome.value.result as { imageId: string };
  shell.result(await shell.api.get('/images/{image}', { image: imageId }), render);
}

const render = (view: ImageView): string =>
  renderFacts([
    ['Name', view.name],
    ['Department', view.tenant],
    ['Digest', view.digest],
    [
      'Size',
      `${formatBytes(view.sizeBytes)}, ${view.disk ? `${view.disk.disks ? `${view.disk.disks} disks` : view.disk.cdrom ? 'a CD' : 'a disk'} of ${formatBytes(view.disk.virtualBytes)}` : `${view.files} files`}`,
    ],
    ['Hardware', view.disk ? hardwareText(view.disk) : null],
    ['Platform', `linux/${view.architecture}`],
    ['Source', `${view.source} ${view.origin}`.trim()],
    ...view.commands.map((command) => ['Command', command] as const),
    ...view.environment.map((variable) => ['Variable', variable] as const),
    ['Used by', view.drvms.join(', ') || null],
    ['Created', `${view.createdAt} by ${view.createdBy}`],
  ]);
