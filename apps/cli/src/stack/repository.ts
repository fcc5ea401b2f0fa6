/** Where the servers' programs are. A checkout and an installed package have the same layout (scripts/package/runtime.mjs). */
import { existsSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, isAbsolute, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Failure } from '../failure.js';

/** This file is <root>/apps/cli/{src,dist}/stack/repository. */
const here = join(dirname(fileURLToPath(import.meta.url)), '../../../..');

export const programs = (root: string) => ({
  build: join(root, 'scripts/build.mjs'),
  api: join(root, 'apps/api/dist/main.js'),
  gateway: join(root, 'apps/api/dist/gateway.js'),
  restore: join(root, 'apps/api/dist/restore.js'),
  agent: join(root, 'apps/node-agent/dist/main.js'),
  portal: join(root, 'apps/portal/.next/standalone/apps/portal/server.js'),
  supervisor: join(root, 'apps/cli/dist/supervisor.js'),
  demo: join(root, 'libs/dvos/dist/guest/primes.wasm'),
});

export const isCheckout = (root = here): boolean =>
  existsSync(programs(root).build) && existsSync(join(root, 'apps/api/package.json'));

export const hasServer = (): boolean => isCheckout() || existsSync(programs(here).api);

/** How hints spell the command. */
export const DRVS = isCheckout() ? './drvs' : 'drvs';

/** @throws Failure NotACheckout where only the command line is installed */
export function repositoryRoot(): string {
  if (hasServer()) return here;
  throw new Failure(
    'NotACheckout',
    'this command needs the DRVS server, and only the command line is installed',
    {
      hint:
        'On Linux, replace it by the full package: `npm uninstall -g @drvs/cli && npm install -g ./drvs-VERSION.tgz`. ' +
        'To use an existing cluster, run `drvs login URL`.',
    },
  );
}

/** An installation may be read-only, shared by several users, and replaced by the next version. */
export function defaultData(root: string): string {
  if (isCheckout(root)) return join(root, '.drvs');
  // The XDG specification says to ignore a relative path.
  const { XDG_DATA_HOME: data = '', HOME: home } = process.env;
  return join(isAbsolute(data) ? data : join(home || homedir(), '.local/share'), 'drvs/stack');
}

export function assertLinux(): void {
  if (process.platform === 'linux') return;
  throw new Failure('UnsupportedSystem', 'the DRVS servers run on Linux only', {
    hint: 'To use an existing cluster, run `drvs login URL`.',
  });
}

/** What `up` checks of an installation, in place of building. */
export function assertInstalled(root: string, hasPortal: boolean, basePath: string): void {
  const { api, agent, supervisor, portal } = programs(root);
  const missing = [api, agent, supervisor, ...(hasPortal ? [portal] : [])].find((path) => !existsSync(path));
  if (missing) {
    throw new Failure('IncompleteInstallation', `${missing} is missing`, {
      hint: '`up` needs the command line, the server and the agent. Install the missing package, or reinstall it.',
    });
  }
  if (!hasPortal) return;
  const manifest = readFileSync(join(dirname(portal), '.next/required-server-files.json'), 'utf8');
  const built = (JSON.parse(manifest) as { config: { basePath: string } }).config.basePath;
  if (built !== basePath) {
    throw new Failure(
      'StateConflict',
      `this package's portal was built for the path ${built}/, not ${basePath}/`,
      {
        hint: 'The path is fixed when the package is made: set the same DRVS_BASE_PATH for `npm pack` and for `drvs up`.',
      },
    );
  }
}
