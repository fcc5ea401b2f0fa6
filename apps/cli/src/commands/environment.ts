import type { EnvironmentView, OperationView } from '@drvs/contracts';
import type { Command } from 'commander';
import { usage } from '../failure.js';
import { readInputFile } from '../input-file.js';
import { renderFacts } from '../output/table.js';
import { formatAgo, formatBytes } from '../quantities.js';
import type { Shell } from '../shell.js';
import { printLog } from './build-log.js';
import { COURSE } from './course-roster.js';
import { noWait } from './no-wait.js';

const MAX_FILE_BYTES = 128 * 1024;

interface SoftwareOptions {
  file?: string;
  wait: boolean;
}

const withSoftware = (command: Command): Command =>
  command
    .argument(
      '[packages...]',
      'of conda-forge, such as pandas, numpy=2.1 or R, or pip::NAME; the whole list, not only the new ones',
    )
    .option(
      '-f, --file <file>',
      'an environment.yml or requirements.txt instead of packages; - for standard input',
    )
    .addOption(noWait());

export function registerEnvironment(program: Command, shell: Shell): void {
  const environments = program
    .command('environment')
    .description('manage the software that linux DRVMs share');

  withSoftware(
    environments
      .command('build')
      .description('build an environment, or with --replace its next version')
      .argument('<name>'),
  )
    .option('--tenant <department>', 'the department (default: your own)')
    .option('--replace', 'replace all packages of an environment that has this name')
    .action(
      async (
        name: string,
        packages: string[],
        { file, tenant, replace, wait }: SoftwareOptions & { tenant?: string; replace?: boolean },
      ) => {
        const body = { name, tenant, replace, ...(await softwareOf(shell, packages, file)) };
        await showBuilt(shell, await shell.api.post('/environments', { body }), wait);
      },
    );

  environments
    .command('list')
    .alias('ls')
    .description('list environments')
    .option('--tenant <department>', 'only those of this department')
    .action(async (query: { tenant?: string }) =>
      shell.table(await shell.api.list('/environments', { query }), 'no environments', {
        NAME: 'name',
        DEPARTMENT: 'tenant',
        VERSION: 'version',
        SIZE: ({ sizeBytes }) => formatBytes(sizeBytes),
        DRVMS: 'drvms',
        BUILT: ({ builtAt }) => formatAgo(builtAt, Date.now()),
      }),
    );

  environments
    .command('show')
    .description('show an environment; --json has all installed packages')
    .argument('<environment>')
    .action(async (environment: string) =>
      shell.result(await shell.api.get('/environments/{environment}', { environment }), render),
    );

  environments
    .command('assign')
    .description('give a DRVM an environment; without one, take it away')
    .argument('<drvm>')
    .argument('[environment]')
    .action(async (drvm: string, environment: string | undefined) =>
      shell.result(
        await shell.api.put('/drvms/{drvm}/environment', {
          drvm,
          body: { environment: environment ?? null },
        }),
        ({ name }) =>
          `new tasks of ${name} get ${environment ? `the environment ${environment}` : 'no environment'}\n`,
      ),
    );

  environments
    .command('repair')
    .description('install the current version again in the storage pools that lack it')
    .argument('<environment>')
    .addOption(noWait())
    .action(async (environment: string, { wait }: { wait: boolean }) =>
      showBuilt(shell, await shell.api.post('/environments/{environment}/repair', { environment }), wait),
    );

  environments
    .command('delete')
    .description('delete an environment that nothing uses, with all its versions')
    .argument('<environment>')
    .option('-y, --yes', 'do not ask for confirmation')
    .addOption(noWait())
    .action(async (environment: string, { yes, wait }: { yes?: boolean; wait: boolean }) => {
      await shell.confirm(
        `Delete the environment ${environment}? Jobs that have activated it by name, and virtual environments made from it, stop working.`,
        yes,
      );
      const ended = await shell.ended(
        await shell.api.delete('/environments/{environment}', { environment }),
        wait,
      );
      if (ended) shell.result(ended.result, () => `${environment} is deleted\n`);
    });
}

export function registerCourseSoftware(courses: Command, shell: Shell): void {
  withSoftware(
    courses
      .command('software')
      .description("show a course's software, or build it anew")
      .argument('<course>', COURSE),
  ).action(async (course: string, packages: string[], { file, wait }: SoftwareOptions) => {
    const route = '/courses/{course}/environment';
    if (packages.length === 0 && file === undefined) {
      return shell.result(await shell.api.get(route, { course }), ({ environment }) =>
        environment ? render(environment) : `${course} has no environment\n`,
      );
    }
    const body = await softwareOf(shell, packages, file);
    await showBuilt(shell, await shell.api.post(route, { course, body }), wait);
  });
}

/** Prints what the API will ignore or change of it. */
async function softwareOf(
  shell: Shell,
  packages: string[],
  file: string | undefined,
): Promise<{ packages?: string[]; file?: string }> {
  if ((packages.length === 0) === (file === undefined))
    throw usage('give either packages or --file', 'For instance: pandas matplotlib R');
  const body =
    file === undefined
      ? { packages }
      : { file: (await readInputFile(shell, file, MAX_FILE_BYTES)).toString('base64') };
  for (const notice of (await shell.api.post('/environment-plans', { body })).notices)
    shell.note(`drvs: ${notice}`);
  return body;
}

async function showBuilt(shell: Shell, operation: OperationView, wait: boolean): Promise<void> {
  const [outcome] = await Promise.allSettled([
    shell.ended(operation, wait),
    wait && printLog(shell, operation.id),
  ]);
  if (outcome.status === 'rejected') throw outcome.reason;
  if (!outcome.value) return;
  const { environment } = outcome.value.result as { environment: string };
  shell.result(await shell.api.get('/environments/{environment}', { environment }), render);
}

const render = (view: EnvironmentView): string =>
  renderFacts([
    ['Name', view.name],
    ['Department', view.tenant],
    ['Course', view.course],
    ['Version', `${view.version}, built ${view.builtAt} by ${view.builtBy}`],
    ['Requested', view.requested.map((text) => text.replace(/ --hash=.*/, ' --hash=…')).join(' ')],
    ['Installed', `${view.packages.length} packages`],
    ['Kernels', view.kernels.join(', ')],
    ['Size', `${formatBytes(view.sizeBytes)} in all versions`],
    ['DRVMs', String(view.drvms)],
  ]);
