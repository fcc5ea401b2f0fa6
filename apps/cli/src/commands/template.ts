import { parseDurationSeconds } from '@drvs/input';
import type { Command } from 'commander';
import { parseTime } from '../quantities.js';
import type { Shell } from '../shell.js';
import { type LeaseOptions, noteLease, wholeLease } from './lease.js';
import { addPlacementOptions, type PlacementOptions, placementBody } from './placement-options.js';

export function registerTemplate(program: Command, shell: Shell): void {
  const template = program
    .command('template')
    .description('manage templates of common DRVM settings, such as for a course');

  addPlacementOptions(template.command('create').description('create a template').argument('<name>'))
    .option('--description <text>', 'a description of the template')
    .option('--lease <duration>', 'lease duration of each DRVM, such as 12h or 120d', parseDurationSeconds)
    .option('--lease-end <time>', 'end time of all leases', parseTime)
    .option('--keep <duration>', 'how long to keep files after the lease ends', parseDurationSeconds)
    .option('--idle <action>', 'action when idle: stop:2h, shrink:30m or notify:1d')
    .action(async (name: string, options: PlacementOptions & LeaseOptions & { description?: string }) => {
      const { tenant, ...said } = placementBody(options);
      const made = await shell.api.post('/templates', {
        body: {
          name,
          tenant,
          description: options.description,
          body: { ...said, lease: wholeLease(options) },
        },
      });
      noteLease(shell, options);
      shell.answer(made, () => `${name} created\n`);
    });

  template
    .command('list')
    .alias('ls')
    .description('list the templates you can use')
    .action(async () => {
      const { items } = await shell.api.get('/templates');
      shell.table(
        items,
        {
          NAME: ({ name }) => name,
          DEPARTMENT: ({ tenant }) => tenant ?? '(all)',
          SETTINGS: ({ body }) => JSON.stringify(body),
          DESCRIPTION: ({ description }) => description,
        },
        'no templates; create one with `drvs template create NAME --cpu 1 --memory 512Mi`',
      );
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
      shell.answer({ name }, () => `${name} deleted\n`);
    });
}
