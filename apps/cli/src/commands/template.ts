import { parseDurationSeconds } from '@drvs/input';
import type { Command } from 'commander';
import { Failure } from '../failure.js';
import { parseEndTime } from '../quantities.js';
import type { Shell } from '../shell.js';
import { type LeaseOptions, leaseBody, noteLease, wholeLease } from './lease.js';
import { addPlacementOptions, type PlacementOptions, placementBody } from './placement-options.js';

type TemplateOptions = PlacementOptions &
  LeaseOptions & {
    description?: string;
    image?: string;
    environment?: string;
    applications?: string;
  };

const systemOf = ({ dvos, image, environment, applications }: TemplateOptions) => ({
  dvos: dvos ?? ((image ?? environment ?? applications) === undefined ? undefined : 'linux'),
  image,
  environment,
  applications: applications
    ?.split(',')
    .map((name) => name.trim())
    .filter((name) => name !== 'none'),
});

const addTemplateOptions = (shell: Shell, command: Command): Command =>
  addPlacementOptions(command, shell)
    .option('--description <text>', 'a description of the template')
    .option('--image <image>', 'the root file system; implies --dvos linux')
    .option('--environment <name>', 'the software, from `drvs environment list`; implies --dvos linux')
    .option(
      '--applications <names>',
      'the buttons on its card: any of jupyterlab,vscode,rstudio,desktop, or none (default: the first two); implies --dvos linux',
    )
    .option('--lease <duration>', 'lease duration of each DRVM, such as 12h or 120d', parseDurationSeconds)
    .option('--lease-end <time>', 'end time of all leases', parseEndTime)
    .option('--keep <duration>', 'how long to keep files after the lease ends', parseDurationSeconds)
    .option('--idle <action>', 'action when idle: suspend:1h, stop:2h, shrink:30m or notify:1d');

export function registerTemplate(program: Command, shell: Shell): void {
  const template = program
    .command('template')
    .description('manage templates of common DRVM settings, such as for a course');

  addTemplateOptions(
    shell,
    template.command('create').description('create a template').argument('<name>'),
  ).action(async (name: string, options: TemplateOptions) => {
    const { tenant, ...given } = placementBody(options);
    const made = await shell.api.post('/templates', {
      body: {
        name,
        tenant,
        description: options.description,
        body: {
          ...given,
          ...systemOf(options),
          lease: options.idle ? leaseBody(options) : wholeLease(options),
        },
      },
    });
    noteLease(shell, options);
    shell.result(made, () => `${name} created\n`);
  });

  addTemplateOptions(
    shell,
    template
      .command('change')
      .description('change the given settings of a template; existing DRVMs stay as they are')
      .argument('<name>'),
  )
    .option('--unset <field...>', 'remove settings, named as in `template show`, such as lease or require')
    .action(async (name: string, options: TemplateOptions & { unset?: string[] }) => {
      const { tenant, ...given } = placementBody(options);
      const { items } = await shell.api.get('/templates');
      const matches = items.filter((each) => [each.name, each.id].includes(name) && each.tenant === tenant);
      if (tenant !== undefined && matches.length === 0)
        throw new Failure('NotFound', `${tenant} has no template ${name}`, {
          hint: 'See `drvs template list`.',
        });
      const removed = Object.fromEntries((options.unset ?? []).map((field) => [field, null]));
      const changed = await shell.api.patch('/templates/{template}', {
        template: matches[0]?.id ?? name,
        body: {
          description: options.description,
          body: { ...given, ...systemOf(options), lease: leaseBody(options), ...removed },
        },
      });
      noteLease(shell, options);
      shell.result(changed, () => `${name} changed\n`);
    });

  template
    .command('list')
    .alias('ls')
    .description('list the templates you can use')
    .action(async () => {
      const { items } = await shell.api.get('/templates');
      shell.table(items, 'no templates; create one with `drvs template create NAME --cpu 1 --memory 512Mi`', {
        NAME: 'name',
        DEPARTMENT: ({ tenant }) => tenant ?? '(all)',
        SETTINGS: ({ body }) => JSON.stringify(body),
        DESCRIPTION: 'description',
      });
    });

  template
    .command('show')
    .description('show a template')
    .argument('<name>')
    .action(async (name: string) => {
      const view = await shell.api.get('/templates/{template}', { template: name });
      shell.facts(view, [
        ['Name', view.name],
        ['Id', view.id],
        ['Department', view.tenant ?? '(all)'],
        ['Description', view.description],
        ['Settings', JSON.stringify(view.body)],
        ['Created by', view.createdBy],
      ]);
    });

  template
    .command('delete')
    .alias('rm')
    .description('delete a template; DRVMs created from it are kept')
    .argument('<name>')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (name: string, options: { yes?: boolean }) => {
      await shell.confirm(`Delete the template ${name}?`, options.yes);
      await shell.api.delete('/templates/{template}', { template: name });
      shell.result({ name }, () => `${name} deleted\n`);
    });
}
