// Runs the examples of the command line's help against the real API, on three nodes whose agents run no containers.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { DrvsError } from '@drvs/contracts';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import ssh2 from 'ssh2';
import { leavesOf } from '../../apps/cli/src/command-tree.js';
import { examplesOf, FIRST_STEPS } from '../../apps/cli/src/examples.js';
import { buildProgram } from '../../apps/cli/src/program.js';
import { Shell } from '../../apps/cli/src/shell.js';
import { type StartedCluster, startCluster, until } from '../support/cluster.js';
import { tarOf } from '../support/image-archives.js';
import { runInProcess } from '../support/in-process-command.js';
import { testWith } from '../support/requirements.js';

const SETUP_MS = 120_000;
const NEXT_MONTH = new Date(Date.now() + 30 * 86_400_000).toISOString().slice(0, 10);
const LEAVES = leavesOf(buildProgram(new Shell({})));
const EXAMPLES = [
  ...new Set([...LEAVES.flatMap(({ path, command }) => examplesOf(path, command)), ...FIRST_STEPS]),
];

/** These start a cluster, or end only by a signal. reference.test.ts parses them. */
const NOT_RUN = /^drvs (up |port-forward |events --follow)/;
/** These would otherwise act on the developer's own cluster. */
const ON_THE_HOST = /^drvs (down|status|secret rekey|user recover)\b/;
/** The test's supra-administrator has no department of their own, and no terminal to be asked in. */
const ADDITIONS = [
  [ON_THE_HOST, '--data stack'],
  [/^drvs (quota request|image (pull|build)|environment build)/, '--tenant fisica'],
  [/^drvs totp (disable|recovery-codes)/, '--code 123456'],
] as const;
/** In this order, examples make what later ones use. Drains and backups come before any DRVM, which would need a real container. */
const FIRST = [
  'node maintain',
  'node drain',
  'node restore',
  'backup create',
  'tenant create',
  'tenant allow',
  'user create',
  'template create',
  'drvm create',
];
/** What the examples name and do not create. */
const SETUP = [
  ...['bruno', 'carla', 'beto', 'pia'].map((name) => `user create ${name} --tenant fisica`),
  'tenant quota fisica cpu=none memory=none disk=none',
  ...['lab', 'banco'].map(
    (name) => `drvm create ${name} --tenant fisica --cpu 0.2 --memory 512Mi --disk 1Gi`,
  ),
  'course create redes --template curso --roster participants.csv',
];
/** Examples that take away what others use, and then those that start work in the background. */
const LAST = [
  /^drvs \w+ (delete|remove|end|stop|suspend|disable|deny|member remove)\b/,
  /^drvs (node|plan|policy|schedule|drvm rules|logout)\b/,
];
/** An example may name what this cluster lacks, or ask for more than it has. Any other refusal is the example's fault. */
const REFUSALS = [
  'NotFound',
  'AlreadyExists',
  'StateConflict',
  'OperationUnderWay',
  'InsufficientResources',
  'QuotaExceeded',
  'ConfirmationRequired',
];
/** How the examples end that need more than this cluster has: TLS, a session, real agents, the server's own pg_dump. */
const OTHER_ENDS = [
  [/^drvs status/, /nothing is running/],
  [/^drvs doctor/, /PostgreSQL runs without fsync/],
  [/^drvs course (hand-out|collect) /, /this container does not run/],
  [/^drvs backup create --all/, /pg_dump/],
  [/^drvs backup restore --lost/, /it has no backup/],
  [/^drvs image pull/, /may not be pulled from 127/],
  [/^drvs login .* --ca/, /authority.crt cannot be read/],
  [/^drvs totp/, /credentials are required|an API token cannot change/],
] as const;

const FILES = {
  'job.sh': '#!/bin/sh\ntrue\n',
  'crontab.txt': '0 3 * * * true\n',
  'cluster.yaml': 'version: 1\ndepartments:\n  physics: {}\n  fisica: { weight: 2 }\n',
  'course.json': '[{"name": "taller", "cpu": 0.5, "memoryMiB": 512, "diskGiB": 1}]',
  'drvms.csv': 'name\ntaller-1\n',
  'participants.csv': 'username,email,team\ndora,dora@example.org,one\n',
  'environment.yml': 'dependencies:\n  - pandas\n',
  'slurm.conf': 'PartitionName=short Nodes=node1 MaxTime=60\n',
  'gres.conf': 'NodeName=node1 Name=gpu File=/dev/nvidia0\n',
  'accounts.cfg': "Cluster - 'lab'\nParent - 'root'\nAccount - 'optics'\n",
  'qos.txt': 'Name|Priority\nnormal|0\n',
  'results.csv': '',
  'notes.txt': '',
  'notes.pdf': '%PDF',
  'tp1/task.txt': 'Count the primes.\n',
  'id_ed25519.pub': `${ssh2.utils.generateKeyPairSync('ecdsa', { bits: 256 }).public}\n`,
};

const folder = mkdtempSync(join(tmpdir(), 'drvs-examples-'));
let site: StartedCluster;

const drvs = (line) =>
  runInProcess(line.split(' '), folder, {
    HOME: folder,
    DRVS_URL: site.api.url,
    DRVS_TOKEN: site.api.bootstrap.token,
  });

async function succeed(line) {
  const { code, stdout, stderr } = await drvs(line);
  if (code !== 0) throw new Error(`drvs ${line}: ${stderr}`);
  return stdout;
}

/** Keeps an example within this test's API and folder, and its dates in the future. */
const localized = (example) =>
  example
    .replace(/^drvs /, '')
    .replace(/https?:\/\/[^/ ]+/, site.api.url)
    .replace('registry.example.org', new URL(site.api.url).host)
    .replace(/ (\/srv\/backups|\/etc\/slurm|~\/\.ssh)\//, ` ${folder}/`)
    .replace(/(?<=--(start|due|until) )\d{4}-\d\d-\d\d/, NEXT_MONTH)
    .replace(/^login \S+/, `$& --token ${site.api.bootstrap.token}`)
    .concat(...ADDITIONS.flatMap(([pattern, words]) => (pattern.test(example) ? ` ${words}` : [])));

beforeAll(async () => {
  for (const [name, content] of Object.entries(FILES)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), content);
  }
  writeFileSync(join(folder, 'update.sh'), '#!/bin/sh\n', { mode: 0o755 });
  writeFileSync(join(folder, 'tools.tar.gz'), gzipSync(await tarOf({ 'bin/sh': '' })));
  site = await startCluster();
  for (const setting of [
    'rateLimits.token null',
    'rateLimits.tenant null',
    'webhooks.allowPrivateAddresses true',
  ])
    await succeed(`setting set ${setting}`);
  await succeed('setting unset site.defaultDvos');
  for (const name of ['node1', 'node2', 'node3']) {
    const agent = await site.cluster.node(name);
    const plain = agent.inventory();
    const interfaces = plain.interfaces.map((each) => ({ ...each, addresses: ['127.0.0.1'] }));
    agent.inventory = () => ({ ...plain, interfaces, traits: ['dvos:linux', 'pool:a'] });
    agent.emit('inventory', agent.inventory());
    agent.before = (method) => {
      if (['drvm.rekey', 'environment.install'].includes(method))
        throw new DrvsError('StateConflict', `this agent does not run ${method}`);
    };
    agent.containerCall = (_, method) => {
      if (method.endsWith('.list')) return [];
      throw new DrvsError('StateConflict', `this container does not run ${method}`);
    };
  }
  await until('the nodes run linux', async () => {
    const where = { foundTraits: { has: 'dvos:linux' } };
    return (await site.database.unrestricted.node.count({ where })) === 3;
  });
}, SETUP_MS);
afterAll(async () => {
  await site?.stop();
  rmSync(folder, { recursive: true });
});

test(
  '`node list` shows what is allocated, although nothing uses it',
  async () => {
    await succeed('drvm create small --tenant physics --cpu 0.5 --memory 512Mi --disk 1Gi --nodes node1');
    const [headings, node1, node2] = (await succeed('node list'))
      .split('\n')
      .map((line) => line.split(/ {3,}/));
    expect(headings.slice(2, 6)).toEqual(['CPU ALLOCATED', 'MEMORY ALLOCATED', 'DISK ALLOCATED', 'IN USE']);
    expect([node1, node2].map((row) => row.slice(2, 4).map((cell) => cell.split('/')[0]))).toEqual([
      ['0.5', '512 MiB'],
      ['0', '0 B'],
    ]);
    await succeed('drvm delete small --yes');
  },
  SETUP_MS,
);

test('a creation whose lease starts next week returns at once, with its request', async () => {
  const start = new Date(Date.now() + 7 * 86_400_000).toISOString();
  const { code, stdout, stderr } = await drvs(
    `drvm create later --tenant physics --cpu 1 --memory 1Gi --lease 1d --lease-start ${start}`,
  );
  const [id] = stdout.split(' ');
  expect([code, stdout]).toEqual([0, `${id} is queued: its lease begins at ${start}\n`]);
  expect(stderr).toContain(`drvs queue cancel ${id}`);
  await succeed(`queue cancel ${id}`);
});

test('the command and its messages say department', async () => {
  expect((await drvs('department show nowhere')).stderr).toContain('there is no department nowhere');
});

/** @returns `succeeded`, `refused`, or else the example with its output */
async function outcomeOf(example) {
  const { code, stdout, stderr } = await drvs(localized(example));
  if (code === 0) return 'succeeded';
  const [, refusal] = /^error: .* \((\w+)(, \S+)?\)$/m.exec(stderr) ?? [];
  const isExpected = OTHER_ENDS.some(([pattern, end]) => pattern.test(example) && end.test(stdout + stderr));
  return isExpected || REFUSALS.includes(refusal) ? 'refused' : `${example}: ${stdout}${stderr}`;
}

testWith('restic')(
  'every example succeeds, or is refused only for the state of the cluster',
  async () => {
    const first = FIRST.flatMap((path) => EXAMPLES.filter((each) => each.startsWith(`drvs ${path} `)));
    const others = EXAMPLES.filter((each) => !first.includes(each) && !NOT_RUN.test(each));
    const rank = (example) => LAST.findLastIndex((pattern) => pattern.test(example));
    const outcomes = [];
    for (const example of first) outcomes.push(await outcomeOf(example));
    for (const line of SETUP) await succeed(line);
    for (const example of others.toSorted((a, b) => rank(a) - rank(b)))
      outcomes.push(await outcomeOf(example));
    expect(outcomes.filter((each) => !['succeeded', 'refused'].includes(each))).toEqual([]);
    expect(outcomes.filter((each) => each === 'succeeded').length).toBeGreaterThan(outcomes.length / 2);
  },
  600_000,
);
