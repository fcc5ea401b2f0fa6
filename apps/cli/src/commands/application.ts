import { type ApplicationJob, StartProgressView } from '@drvs/contracts';
import { parseDurationSeconds, parseMemoryMiB } from '@drvs/input';
import { Command } from 'commander';
import { sleep } from '../api/client.js';
import { Shell } from '../shell.js';
import { parseCount } from './runs.js';
import { registerSiteApplications } from './site-applications.js';

const POLL_MS = 1_000;
const WORDS = {
  waiting: 'waiting for room',
  starting: 'starting the DRVM',
  installing: 'installing the application, which happens once',
  launching: 'starting the application',
};

interface JobOptions {
  job?: boolean;
  cpu?: number;
  memory?: number;
  gpus?: number;
  time?: number;
  project?: string;
  partition?: string;
}

function jobOf({ job, cpu, memory, gpus, time, project, partition }: JobOptions): ApplicationJob | undefined {
  const request = {
    cpus: cpu,
    memoryMiB: memory,
    gpus,
    minutes: time && Math.ceil(time / 60),
    project,
    partition,
  };
  return job || Object.values(request).some((value) => value !== undefined) ? request : undefined;
}

export function registerApplication(program: Command, shell: Shell): void {
  const app = program
    .command('app')
    .description(
      'open JupyterLab, VS Code, RStudio, a desktop, another application or a port of a DRVM in a browser',
    );
  app
    .command('list')
    .alias('ls')
    .description('list the applications, with your instances')
    .argument('<drvm>')
    .action(async (drvm: string) => {
      const { items } = await shell.api.get('/drvms/{drvm}/applications', { drvm });
      shell.table(items, 'no applications', {
        NAME: 'name',
        TITLE: 'title',
        STATE: ({ state, isOutdated }) => (isOutdated ? `${state}, needs a restart` : state),
        JOB: 'job',
      });
    });
  app
    .command('open')
    .description('start what is needed, and print a link that works once, within a minute')
    .argument('<drvm>')
    .argument('<application>', 'a name from `drvs app list`, or a port')
    .option('--job', 'run it through the job queue; each of the following options implies this')
    .option('--cpu <cpus>', 'CPUs of its job', parseCount)
    .option('--memory <size>', 'memory of its job', (text) => parseMemoryMiB(text))
    .option('--gpus <gpus>', 'GPUs of its job', parseCount)
    .option('--time <duration>', 'time limit of its job, such as 4h', parseDurationSeconds)
    .option('--project <name>', 'the project to charge')
    .option('--partition <name>', 'the partition of its job')
    .action(async (drvm: string, application: string, options: JobOptions) => {
      const body = { job: jobOf(options) };
      const ready = await untilReady(shell, () =>
        shell.api.post('/drvms/{drvm}/applications/{application}', { drvm, application, body }),
      );
      shell.result(ready, ({ url }) => `${url}\n`);
    });
  app
    .command('stop')
    .description('stop your instance of an application, with its kernels and terminals')
    .argument('<drvm>')
    .argument('<application>', 'a name from `drvs app list`')
    .action(async (drvm: string, application: string) => {
      await shell.api.delete('/drvms/{drvm}/applications/{application}', { drvm, application });
      shell.result({ drvm, application }, () => `${application} stopped\n`);
    });
  registerSiteApplications(app, shell);
}

export function registerWake(drvms: Command, shell: Shell): void {
  drvms
    .command('wake')
    .description('start or resume a DRVM, and wait in line if there is no room')
    .argument('<drvm>')
    .action(async (drvm: string) => {
      shell.result(
        await untilReady(shell, () => shell.api.post('/drvms/{drvm}/wake', { drvm })),
        () => `${drvm} is running\n`,
      );
    });
}

export async function untilReady(
  shell: Shell,
  step: () => Promise<StartProgressView>,
): Promise<StartProgressView> {
  using progress = shell.progress();
  for (; ; await sleep(POLL_MS)) {
    const view = await step();
    if (view.state === 'ready') return view;
    progress.show(
      view.job
        ? `waiting in the queue as job ${view.job} (${view.reason}); the job stays if you interrupt this`
        : `${WORDS[view.state]}${view.position === null ? '' : `, at place ${view.position} in the line`}`,
    );
  }
}
