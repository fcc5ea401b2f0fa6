import { DrvsError } from '@drvs/contracts';
import {
  preventExitDeadlock,
  programsFolder,
  trustSystemAuthorities,
  tuneGcForTransfers,
} from '@drvs/drvmm-core/host';
import { initPool } from '@drvs/drvmm-core/storage';
import { SettingsError } from '@drvs/input/files';
import { Agent } from './agent.js';
import { parseCommand, parseConfig, USAGE } from './config.js';
import { DataFolder } from './data-folder.js';
import { joinCluster } from './enrolment/join.js';
import { requireNoOldContainers } from './folder-version.js';
import { discoverHost, offeredShare } from './inventory/discover.js';
import { DVOS_DRIVERS } from './kinds.js';
import { createLog } from './log.js';
import { AGENT_VERSION } from './version.js';

/** After SIGUSR2 or `stop-containers` guests get this long to end by themselves. */
const STOP_GRACE_MS = 5_000;

preventExitDeadlock();
tuneGcForTransfers();
const args = process.argv.slice(2);

async function main(): Promise<void> {
  const [command, folder, ...rest] = args;
  if (args.includes('--help') || command === 'help') return console.log(USAGE);
  if (command === '--version') return console.log(AGENT_VERSION);
  if (command === 'init-pool') {
    if (folder === undefined || rest.length > 0)
      throw new DrvsError('InvalidInput', 'init-pool takes one folder', {
        hint: 'For instance: init-pool /mnt/pool',
      });
    console.log(`${folder} is the storage pool ${initPool(folder)}`);
    return;
  }
  trustSystemAuthorities();
  if (command === 'fetch-programs') {
    for (const [kind, driver] of Object.entries(DVOS_DRIVERS))
      await driver.fetchPrograms?.(args.includes(kind));
    return console.log(programsFolder());
  }
  const parsed = parseCommand(args, process.env);
  if (parsed.command === 'join') return console.log(await joinCluster(parsed.given, process.env));
  const config = parseConfig(args, process.env);
  if (config.command !== 'stop-containers') requireNoOldContainers(config.data, AGENT_VERSION);
  if (config.command === 'check') {
    // The disk is checked at the start, when the data folder exists.
    offeredShare(discoverHost('/'), { ...config.offer, diskGiB: 0 });
    return console.log('the settings are valid');
  }
  const log = createLog(config.logLevel, config.nodeName);
  const data = await DataFolder.open(config.data);
  const agent = await Agent.open(config, data, log);
  let isLeaving = false;
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGUSR2']) {
    process.on(signal, () => {
      // A second signal means it.
      if (isLeaving) process.exit(1);
      isLeaving = true;
      (signal === 'SIGUSR2' ? agent.leaveAndStopContainers(STOP_GRACE_MS) : agent.leave()).catch(fail);
    });
  }
  if (config.command === 'stop-containers') await agent.stopContainers(STOP_GRACE_MS);
  else await agent.run();
  log.info('agent exiting');
  await data.close();
}

function fail(error: unknown): never {
  const { code, message, hint, field } =
    error instanceof SettingsError
      ? new DrvsError('InvalidInput', error.message, { hint: error.hint })
      : DrvsError.from(error);
  if (code === 'Internal') console.error(error);
  // People read these; the others write to a log.
  if (['join', 'check', 'fetch-programs'].includes(args[0] ?? ''))
    console.error(`error: ${message}${hint ? `\nhint:  ${hint}` : ''}`);
  else console.error(JSON.stringify({ code, message, hint, field }));
  process.exit(1);
}

main().catch(fail);
