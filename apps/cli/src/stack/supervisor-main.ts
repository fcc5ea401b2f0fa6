/** The process that `drvs up` leaves behind: node supervisor.js <repository> <data> [--no-portal] */

import { preventExitDeadlock, takeLock } from '@drvs/drvmm-core/host';
import { dataFolder, readStack } from './data-folder.js';
import { LocalPowerServer, localPowerSocket } from './local-power.js';
import { partsOf, STACK_MARK, urlOf } from './parts.js';
import { preparePostgres } from './postgres.js';
import { identify } from './process-identity.js';
import { readRunFile } from './run-file.js';
import { Supervisor } from './supervisor.js';

const report = (text: string): void => {
  process.stdout.write(`${new Date().toISOString()} ${text}\n`);
};

preventExitDeadlock();
const [root, data, ...flags] = process.argv.slice(2);
if (!root || !data) throw new Error('usage: supervisor.js REPOSITORY DATA [--no-portal]');
const folder = dataFolder(data);
// Held as long as this process lives.
const lock = await takeLock('stack', folder.root);
if (lock === null) {
  report('another supervisor manages this data folder');
  process.exit(1);
}
const stack = await readStack(folder);
if (stack === null) throw new Error(`${folder.root} is not set up`);
const self = identify(process.pid);
if (self === null) throw new Error('this process cannot be identified');
delete process.env[STACK_MARK];

const parts = partsOf({
  root,
  folder,
  stack,
  postgres: stack.database.kind === 'embedded' ? await preparePostgres(stack.database.folder) : null,
  hasPortal: !flags.includes('--no-portal'),
  env: process.env,
});
const supervisor = new Supervisor(folder, parts, urlOf(stack.port), self, readRunFile(folder), report);
const power = await LocalPowerServer.listen(localPowerSocket(folder), supervisor, report);
let isAsked = false;
for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) {
  process.on(signal, () => {
    if (isAsked) return;
    isAsked = true;
    report(`${signal}: stopping`);
    power
      .close()
      .then(() => supervisor.stop())
      .then(
        () => {
          report('stopped');
          process.exit(0);
        },
        (error: Error) => {
          report(`stopping failed: ${error.stack}`);
          process.exit(1);
        },
      );
  });
}
report(`supervising ${parts.map(({ name }) => name).join(', ')}`);
await supervisor.run();
