// With RECORD_RELEASE=1 the script runs on the latest release, and recorded/json-output.jsonl is written from its results.
import { readFileSync } from 'node:fs';
import { copyFile, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { afterAll, expect, test } from '@jest/globals';
import ssh2 from 'ssh2';
import { dataFolder } from '../../apps/cli/src/stack/data-folder.js';
import { localPowerSocket } from '../../apps/cli/src/stack/local-power.js';
import { program } from '../../libs/dvos/src/host/programs.js';
import { startCondaChannel } from '../support/conda-channel.js';
import { tarOf } from '../support/image-archives.js';
import { testWith } from '../support/requirements.js';
import { eventually, ROOT, type Stack, startStackFrom, words } from '../support/stack.js';
import { WebhookReceiver } from '../support/webhook-receiver.js';
import { breaksOf, shapeOf } from './json-shape.js';
import {
  IS_RECORDING,
  LATEST_RELEASE,
  recordedFile,
  recordedInterfaces,
  releaseCheckout,
} from './release.js';

const RECORDED = recordedFile('json-output.jsonl');
const linesOf = (path) => readFileSync(path, 'utf8').match(/^[^#\n].*/gm);
const SCRIPT = linesOf(join(import.meta.dirname, 'commands.txt')).map(
  (line) => /^(?:(?<name>\w+) = )?(?<until>until )?(?<command>.*)/.exec(line).groups,
);

const NOT_IN_SCRIPT = [
  // They print text, or are interactive.
  ...['batch get', 'completion', 'edit', 'output', 'port-forward'],
  // They print responses of the REST API, whose fields scripts/check-api.mjs guards.
  ...['node accept', 'quarantine adopt', 'quarantine purge', 'image pull', 'image build'],
  ...['authority', 'user invite', 'group add', 'group remove', 'drvm share', 'drvm unshare', 'course extend'],
  ...['totp enable', 'totp disable', 'totp recovery-codes'],
  ...['app open', 'folder add', 'folder remove', 'switch', 'job requeue', 'guest restart', 'guest reset'],
  ...['node refresh', 'image capture', 'guest set', 'account transfer'],
  // They need a guest, so stored/imported-guests.ts compares their fields.
  ...['guest list', 'guest export'],
  // They run on the API's host, without the API.
  ...['user recover', 'secret rekey'],
];

/** Only a node that runs as root takes images, environments, and the `linux` DRVM `native`. */
const canRun = (command) => process.getuid() === 0 || !/^(image|environment) | native\b/.test(command);

const receiver = new WebhookReceiver();
let channel: Awaited<ReturnType<typeof startCondaChannel>>;
let disks: string;
let stack: Stack;
afterAll(async () => {
  await receiver.stop();
  await stack?.stop();
  channel?.stop();
  if (disks) await rm(disks, { recursive: true });
});

async function start(checkout) {
  await receiver.start();
  disks = await mkdtemp(join(tmpdir(), 'drvs-disks-'));
  for (const name of ['one', 'two']) await writeFile(join(disks, name), Buffer.alloc(1 << 20));
  // The agents would ask the small channel for these.
  if (process.getuid() === 0) await Promise.all([program('runc'), program('cc')]);
  channel = await startCondaChannel(['python', 'ipykernel', 'pip'].map((name) => ({ name })));
  stack = await startStackFrom(checkout, ['--no-demo', '--no-portal'], {
    ...channel.variables,
    DRVS_DEVICES: `one=${disks}/one two=${disks}/two`,
  });
  const files = {
    'drvms.csv': 'name\nlab-1\n',
    'users.csv': 'username\nana\n',
    'roster.csv': 'username\nmaria\n',
    'cluster.yaml': 'version: 1\ndepartments:\n  chemistry: { weight: 2 }\n',
    'job.sh': '#!/bin/sh\necho done\n',
    'key.pub': ssh2.utils.generateKeyPairSync('ecdsa', { bits: 256 }).public,
    'root.tar': await tarOf({ 'bin/sh': '' }),
  };
  for (const [name, content] of Object.entries(files)) await writeFile(join(stack.data, '..', name), content);
  await copyFile(join(checkout, 'libs/dvos/dist/guest/hello.wasm'), join(stack.data, '../hello.wasm'));
}

async function switchNode(node, power) {
  const socket = connect(localPowerSocket(dataFolder(stack.data)));
  socket.write(`${JSON.stringify({ do: power, node })}\n`);
  expect(await json(socket)).not.toHaveProperty('error');
}

async function outputOf(line) {
  const { code, stdout, stderr } = await stack.drvs('--json', ...words(line));
  // `doctor` exits with 1 for what it finds wrong with this host.
  if (code !== 0 && !(line.startsWith('doctor') && stdout))
    throw new Error(`drvs ${line} exited with ${code}: ${stderr}`);
  return stdout;
}

/** @returns each command with the shape of its result */
async function runScript() {
  const variables = { stack, receiver, tomorrow: new Date(Date.now() + 86_400_000).toISOString() };
  const shapes = [];
  for (const { name, until, command } of SCRIPT.filter(({ command }) => canRun(command))) {
    const [verb, node] = words(command);
    if (verb === 'plug' || verb === 'unplug') {
      await switchNode(node, verb === 'plug' ? 'on' : 'off');
      continue;
    }
    const line = command.replaceAll(/\$([\w.]+)/g, (_, path) =>
      path.split('.').reduce((value, field) => value[field], variables),
    );
    const run = async () => {
      const stdout = await outputOf(line);
      return JSON.parse(line.startsWith('op logs') ? stdout.split('\n')[0] : stdout);
    };
    const result = await (until
      ? eventually(line, () => run().then((value) => value.length !== 0 && value), 90_000)
      : run());
    if (name) variables[name] = result;
    shapes.push([command, shapeOf(result)]);
  }
  return shapes;
}

test('a field that is removed or changes its type is a break, and one that is added is none', () => {
  const released = shapeOf({ pid: 1, nodes: [{ name: 'a', cpu: 1 }], steps: [] });
  expect(breaksOf(released, shapeOf({ pid: 2, nodes: [], steps: [1], more: true }))).toEqual([]);
  expect(breaksOf(released, shapeOf({ pid: '2', nodes: [{ name: 'a' }], steps: {} }))).toEqual([
    '.pid has another type',
    '.nodes.[].cpu is gone',
    '.steps.[] is gone',
  ]);
});

test(`the script has every command of ${LATEST_RELEASE} but the listed ones`, () => {
  const isUsed = (path) => SCRIPT.some(({ command }) => `${command} `.startsWith(`${path} `));
  expect(recordedInterfaces().commands.filter((path) => !isUsed(path))).toEqual(NOT_IN_SCRIPT.toSorted());
});

testWith('restic', 'micromamba')(
  'the script runs, and gets every --json field that was recorded',
  async () => {
    const checkout = IS_RECORDING ? await releaseCheckout(LATEST_RELEASE) : ROOT;
    await start(checkout);
    const current = await runScript();
    if (IS_RECORDING)
      await writeFile(RECORDED, current.map((entry) => `${JSON.stringify(entry)}\n`).join(''));
    const released = linesOf(RECORDED)
      .map((line) => JSON.parse(line))
      .filter(([command]) => canRun(command));
    expect(current.map(([command]) => command)).toEqual(released.map(([command]) => command));
    expect(
      released.flatMap(([command, shape], index) => breaksOf(shape, current[index][1], `${command}: `)),
    ).toEqual([]);
  },
  900_000,
);
