import { StartProgressView } from '@drvs/contracts';
import { Command } from 'commander';
import { sleep } from '../api/client.js';
import { Shell } from '../shell.js';

const POLL_MS = 1_000;
const WORDS = {
  waiting: 'waiting for room',
  starting: 'starting the DRVM',
  installing: 'installing the application, which happens once',
  launching: 'starting the application',
};

export function registerApplication(program: Command, shell: Shell): void {
  const app = program.command('app').description('open JupyterLab, VS Code or a port of a DRVM in a browser');
  app
    .command('open')
    .description('start what is needed, and print a link that works once, within a minute')
    .argument('<drvm>')
    .argument('<application>', 'jupyterlab, vscode or a port')
    .action(async (drvm: string, application: string) => {
      const ready = await untilReady(shell, () =>
        shell.api.post('/drvms/{drvm}/applications/{application}', { drvm, application }),
      );
      shell.result(ready, ({ url }) => `${url}\n`);
    });
  app
    .command('stop')
    .description('stop your instance of an application, with its kernels and terminals')
    .argument('<drvm>')
    .argument('<application>', 'jupyterlab or vscode')
    .action(async (drvm: string, application: string) => {
      await shell.api.delete('/drvms/{drvm}/applications/{application}', { drvm, application });
      shell.result({ drvm, application }, () => `${application} stopped\n`);
    });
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

async function untilReady(shell: Shell, step: () => Promise<StartProgressView>): Promise<StartProgressView> {
  const progress = shell.progress();
  try {
    for (; ; await sleep(POLL_MS)) {
      const view = await step();
      if (view.state === 'ready') return view;
      progress.show(
        `${WORDS[view.state]}${view.position === null ? '' : `, at place ${view.position} in the line`}`,
      );
    }
  } finally {
    progress.clear();
  }
}
