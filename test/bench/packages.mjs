// The npm package against a clone: the time to a healthy stack, the installed size, and the start of the command line.
// Each contender is a new ordinary user with empty caches, so each also fetches PostgreSQL.
//
//   --no-clone    leaves out the clone, which takes minutes
import { execFileSync } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { freePort } from './support/ports.mjs';
import { Report } from './support/report.mjs';
import { source } from './support/source.mjs';

const { OrdinaryUser } = await source('test/support/ordinary-user.ts');
const { snapshotCheckout } = await source('test/support/git-snapshot.ts');

const root = join(import.meta.dirname, '../..');
const ROUNDS = 21;
const BARE_SCRIPT = `
import { get } from 'node:http';
const [url, token] = process.argv.slice(2);
get(url + '/api/v1/drvms/aula/processes', { headers: { authorization: 'Bearer ' + token } }, (response) => {
  if (response.statusCode !== 200) process.exit(1);
  response.pipe(process.stdout);
});
`;

const report = new Report();

/** @param {() => Promise<unknown>} work */
async function millisecondsOf(work) {
  const start = performance.now();
  await work();
  return performance.now() - start;
}

/**
 * @param {(user: OrdinaryUser) => Promise<{ install: string[], drvs: string }>} prepare is not timed
 * @param {(user: OrdinaryUser, drvs: string) => Promise<void>} use gets the running stack
 * @returns {Promise<number>} seconds from the start of the installation until `up` returns
 */
async function timeToHealthy(prepare, use) {
  const user = await OrdinaryUser.create();
  try {
    const { install, drvs } = await prepare(user);
    const up = [drvs, 'up', '--detach', '--port', String(await freePort())];
    const installMs = await millisecondsOf(() => user.run(install));
    try {
      const upMs = await millisecondsOf(() => user.run(up));
      await use(user, drvs);
      return (installMs + upMs) / 1000;
    } finally {
      await user.run([drvs, 'down', '--purge', '--yes']);
    }
  } finally {
    await user.remove();
  }
}

/**
 * @param {OrdinaryUser} user
 * @param {string} drvs
 */
async function compareStart(user, drvs) {
  const { url, token } = JSON.parse(await readFile(join(user.home, '.config/drvs/config.json'), 'utf8'));
  const script = join(user.folder, 'bare.mjs');
  await writeFile(script, BARE_SCRIPT);
  // The demo's program would take a processor from both.
  const [{ pid }] = JSON.parse(await user.run([drvs, 'ps', 'aula', '--json']));
  await user.run([drvs, 'run', '--detach', 'aula', '/bin/sleep', '3600']);
  await user.run([drvs, 'kill', 'aula', String(pid)]);
  const [ours, peers] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    ours.push(await millisecondsOf(() => user.run(['node', drvs, 'ps', 'aula'])));
    peers.push(await millisecondsOf(() => user.run(['node', script, url, token])));
  }
  report.add({ name: '`drvs ps`', unit: 'ms', ours, peer: 'a bare script', peers, wanted: { most: 3 } });
}

const fromTarball = await timeToHealthy(
  async (user) => {
    const packed = execFileSync(process.execPath, [join(root, 'scripts/package/npm.mjs'), user.folder]);
    const [tarball] = String(packed).split('\n');
    return {
      install: ['npm', 'install', '--global', '--prefix', user.home, tarball],
      drvs: join(user.home, 'bin/drvs'),
    };
  },
  async (user, drvs) => {
    const own = await user.megabytesIn(join(user.home, 'lib'));
    const fetched = await user.megabytesIn(join(user.home, '.local/share/drvs/programs'));
    report.add({ name: 'installed size', unit: 'MB', ours: [own], wanted: { most: 400 } });
    report.add({ name: 'PostgreSQL and restic, fetched by `up`', unit: 'MB', ours: [fetched] });
    await compareStart(user, drvs);
  },
);

const fromClone = process.argv.includes('--no-clone')
  ? null
  : await timeToHealthy(
      async (user) => {
        const repository = join(user.folder, 'drvs.git');
        await snapshotCheckout(repository);
        await user.own(repository);
        return { install: ['git', 'clone', repository, 'drvs'], drvs: join(user.home, 'drvs/drvs') };
      },
      async (user) => {
        report.add({ name: 'built clone', unit: 'MB', ours: [await user.megabytesIn('drvs')] });
      },
    );

report.add({
  name: 'from the tarball to a healthy stack',
  unit: 's',
  ours: [fromTarball],
  ...(fromClone && { peer: 'a clone', peers: [fromClone], wanted: { most: 0.25 } }),
});
report.end();
