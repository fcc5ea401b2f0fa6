import type { Server } from 'node:http';
import { setFlagsFromString } from 'node:v8';
import { DrvsError } from '@drvs/contracts';
import { preventExitDeadlock, trustSystemAuthorities } from '@drvs/drvmm-core/host';
import { createApp } from './app.js';
import { recoverAdministrator } from './identity/users/recover-administrator.js';
import { type Config, readConfig } from './platform/config/config.js';
import { upgradeDatabase } from './platform/database/upgrade-gate.js';
import { PinoLogger } from './platform/http/log.js';
import { rekey } from './server/secret/installation-secret.js';

/** Requests under way get this long to end; then their connections are cut. */
const DRAIN_MS = 2_000;
/** After this long a graceful stop is given up. */
const STOP_WITHIN_MS = 12_000;

async function main(): Promise<void> {
  const config = readConfig(process.env);
  if (process.argv[2] === 'check') {
    process.stdout.write('the settings are valid\n');
    return;
  }
  trustSystemAuthorities();
  if (process.argv[2] === 'rekey') {
    await upgradeDatabase(config);
    process.stdout.write(`${JSON.stringify(await rekey(config))}\n`);
    return;
  }
  if (process.argv[2] === 'recover') {
    const [name = '', flag] = process.argv.slice(3);
    await upgradeDatabase(config);
    process.stdout.write(
      `${JSON.stringify(await recoverAdministrator(config, name, flag === '--create'))}\n`,
    );
    return;
  }
  const { pino: log } = new PinoLogger(config.logLevel);
  // Prisma's query compiler is WebAssembly, and its results are cached. With the default budget, V8 spends a tenth of
  // the start's CPU time optimizing functions that then rarely run.
  setFlagsFromString('--wasm-tiering-budget=1000000000');
  preventExitDeadlock();
  const app = await createApp(config);
  let isStopping = false;
  const stop = (signal: string) => {
    if (isStopping) return;
    isStopping = true;
    log.info(`${signal}: stopping`);
    setTimeout(() => (app.getHttpServer() as Server).closeAllConnections(), DRAIN_MS).unref();
    setTimeout(() => {
      log.error(`not stopped within ${STOP_WITHIN_MS} ms: giving up`);
      process.exit(1);
    }, STOP_WITHIN_MS).unref();
    app.close().then(
      () => process.exit(0),
      (error: unknown) => {
        log.error({ err: error }, 'the stop failed');
        process.exit(1);
      },
    );
  };
  process.on('SIGTERM', stop);
  process.on('SIGINT', stop);
  await app.listen(config.port, config.host).catch((cause: unknown) => {
    throw busyPort(config, cause);
  });
  const url = await app.getUrl();
  log.info(`listening on ${config.tls === null ? url : url.replace('http:', 'https:')}`);
}

function busyPort({ host, port }: Config, cause: unknown): unknown {
  if ((cause as NodeJS.ErrnoException).code !== 'EADDRINUSE') return cause;
  return new DrvsError('StateConflict', `the port ${port} of ${host} is in use by another program`, {
    hint: 'Stop that program, or choose another port with PORT.',
    cause,
  });
}

main().catch((thrown: unknown) => {
  const error = DrvsError.from(thrown);
  if (process.argv[2] === 'check') console.error(`error: ${error.message}\nhint:  ${error.hint}`);
  else console.error(JSON.stringify({ level: 60, part: 'api', ...error.toBody() }));
  if (error.code === 'Internal' && error.cause instanceof Error) console.error(error.cause.stack);
  process.exit(1);
});
