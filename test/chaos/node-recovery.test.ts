import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { runCommand } from '../../apps/cli/src/testing/command-line.js';
import { addBallast, BALLAST, BALLAST_SUM } from '../support/ballast.js';
import { labTest } from '../support/lab.js';
import { Site, soon } from '../support/site.js';

const TIMEOUT_MS = 300_000;
const STATE_FILES = ['spec.json', 'place.json', 'key.pem', 'wanted.json', 'runtime.json'];
let site: Site;
beforeAll(async () => {
  site = await Site.start('a', 'b', 'c');
}, TIMEOUT_MS);
afterAll(() => site.stop(), TIMEOUT_MS);

async function createReplicated(name: string) {
  const drvm = await site.create(name, ['a', 'b', 'c'], { replicas: 2 });
  await site.untilProtected(name);
  return drvm;
}

labTest(
  'nodes that restart with other addresses find each other again',
  async () => {
    const lab = await createReplicated('roaming');
    await Promise.all([site.stopNode('a'), site.stopNode('b'), site.killAgent('c')]);
    await Promise.all(
      ['a', 'b', 'c'].map((node, at) => site.startNode(node, { DRVS_HOST: `127.0.0.${at + 2}` })),
    );
    await soon('the new addresses', async () => {
      const { peers } = JSON.parse(readFileSync(join(site.folderOf('a', lab), 'spec.json'), 'utf8'));
      return peers.every(({ host }) => host !== '127.0.0.1');
    });
    expect(await site.read('roaming')).toBe('roaming');
    await site.operate('DELETE', 'drvms/roaming');
  },
  TIMEOUT_MS,
);

labTest(
  'damaged state files heal: from their copies without a restart, else through the API',
  async () => {
    await site.killAgent('a');
    await site.startNode('a');
    const [copied, spec, all] = await Promise.all(
      ['copied', 'spec', 'all'].map(async (name) => site.folderOf('a', await site.create(name, ['a']))),
    );
    const lives = await site.sleeper('copied');
    await site.killAgent('a');
    const intact = readFileSync(join(copied, 'place.json'), 'utf8');
    for (const name of STATE_FILES) writeFileSync(join(copied, name), '');
    writeFileSync(join(copied, 'place.json'), intact.replace('"index":0', '"index":1'));
    writeFileSync(join(spec, 'spec.json'), '');
    rmSync(join(spec, 'spec.json.copy'));
    for (const name of readdirSync(all).filter((file) => /\.(json|pem)/.test(file)))
      writeFileSync(join(all, name), '{"\0');
    for (const name of ['credential.json', 'cluster.json', 'devices.json'])
      writeFileSync(join(site.folder, 'a', name), '');
    mkdirSync(`${spec}-saved`);

    await site.startNode('a');
    for (const name of ['copied', 'spec', 'all']) expect(await site.read(name)).toBe(name);
    expect(await lives()).toBe(true);
    expect(readFileSync(join(copied, 'place.json'), 'utf8')).toBe(intact);
    expect(existsSync(`${spec}-saved`)).toBe(true);
    await Promise.all(['copied', 'spec', 'all'].map((name) => site.operate('DELETE', `drvms/${name}`)));
  },
  TIMEOUT_MS,
);

test(
  'a removed node that is enrolled again erases what was deleted, and gives back the rest',
  async () => {
    const [deleted] = await Promise.all([
      site.create('deleted', ['a']),
      site.create('alone', ['a']),
      site.create('wide', ['a', 'b']),
      createReplicated('lab'),
    ]);
    await site.stopNode('a');
    await site.untilDown('a');
    await site.operate('DELETE', 'drvms/deleted');
    await soon('a write without the node', () => site.write('lab', 'written without a'));
    expect((await site.drvs('node remove a --yes')).stderr).toContain('--force');
    expect(await site.drvs('node remove a --force --yes')).toMatchObject({ code: 0 });

    await site.startNode('a');
    await site.untilQuarantined('alone a detached', 'lab a detached', 'wide a detached');
    await soon('the deleted DRVM is erased', async () => !existsSync(site.folderOf('a', deleted)));
    for (const name of ['alone', 'wide', 'lab'])
      expect(await site.rest('POST', `quarantine/${name}/adopt`, {})).toMatchObject({ warnings: [] });
    for (const name of ['alone', 'wide']) expect(await site.read(name)).toBe(name);
    expect(await site.read('lab')).toBe('written without a');
    await site.untilQuarantined();
    await Promise.all(['alone', 'wide', 'lab'].map((name) => site.operate('DELETE', `drvms/${name}`)));
  },
  TIMEOUT_MS,
);

labTest(
  'a node that is enrolled again with an empty disk gets its slice back, and the replica has the files',
  async () => {
    const { nodes } = await createReplicated('kept');
    const { node } = nodes.find(({ isHome }) => isHome)!;
    await site.stopNode(node);
    rmSync(join(site.folder, node), { recursive: true });
    await site.untilDown(node);
    await site.startNode(node);
    expect(await site.read('kept')).toBe('kept');
    await site.operate('DELETE', 'drvms/kept');
    await site.untilQuarantined();
  },
  TIMEOUT_MS,
);

labTest(
  'a resize ends although a node is wiped while it runs',
  async () => {
    const drvm = await site.create('growing', ['a', 'b']);
    const { node } = drvm.nodes.find(({ isHome }) => !isHome)!;
    await site.killAgent(node);
    const { id } = await site.rest('PATCH', 'drvms/growing', {
      cpu: 0.6,
      memoryMiB: 768,
      diskGiB: 3,
      nodes: { add: ['c'] },
    });
    await site.stopNode(node);
    rmSync(site.folderOf(node, drvm), { recursive: true });
    await site.startNode(node);
    await soon(
      'the resize ends',
      async () => !['queued', 'running'].includes((await site.rest('GET', `operations/${id}`)).state),
    );
    expect(await site.read('growing')).toBe('growing');
    await soon('the DRVM takes operations', () => site.operate('DELETE', 'drvms/growing').then(() => true));
  },
  TIMEOUT_MS,
);

labTest(
  'a node with the only copy of extents is not rebuilt elsewhere, and gives them back after a forced removal',
  async () => {
    const drvm = await site.create('spread', ['a', 'b']);
    const run = async (...words) => {
      const env = { DRVS_URL: site.api.url, DRVS_TOKEN: site.token };
      const { code, stdout, stderr } = await runCommand(['run', 'spread', ...words], env);
      if (code !== 0) throw new Error(stderr);
      return String(stdout);
    };
    await addBallast(run, site.folder, drvm.id);
    const { node } = drvm.nodes.find(({ isHome }) => !isHome)!;
    await site.stopNode(node);
    await site.untilDown(node);
    await soon('the file is named', async () => (await site.drvm('spread')).detail.includes(BALLAST));
    await site.rest('POST', `nodes/${node}/fence`, { confirmed: true });
    const evacuation = await site.drvs(`plan evacuate ${node} --apply`);
    expect(evacuation.stderr).toContain(`has the only copy of data of files in spread, such as ${BALLAST}`);
    expect((await site.drvm('spread')).nodes.map((slice) => slice.node).sort()).toEqual(['a', 'b']);

    expect(await site.drvs(`node remove ${node} --force --yes`)).toMatchObject({ code: 0 });
    await site.startNode(node);
    await site.untilQuarantined(`spread ${node} detached`);
    expect(await site.rest('POST', 'quarantine/spread/adopt', {})).toMatchObject({ warnings: [] });
    expect(await site.read('spread')).toBe('spread');
    expect(await run('/bin/sha256sum', BALLAST)).toContain(BALLAST_SUM);
    await site.operate('DELETE', 'drvms/spread');
  },
  TIMEOUT_MS,
);

labTest(
  'an evacuated replica that returns as the last copy is kept, and can be adopted',
  async () => {
    await createReplicated('last');
    const drvm = await site.drvm('last');
    const { node } = drvm.nodes.find(({ isInStep, isHome }) => isInStep && !isHome)!;
    await Promise.all([site.stopNode(node), site.startNode('d')]);
    await site.untilDown(node);
    await site.rest('POST', `nodes/${node}/fence`, { confirmed: true });
    const { code, stderr } = await site.drvs(`plan evacuate ${node} --apply`);
    expect(code && stderr).toBe(0);
    await site.write('last', 'written without the replica');
    await site.operate('POST', 'drvms/last/stop');
    for (const slice of (await site.drvm('last')).nodes)
      rmSync(join(site.folderOf(slice.node, drvm), 'data'), { recursive: true });

    await site.startNode(node);
    await site.untilQuarantined(`last ${node} superseded`);
    await site.rest('POST', 'quarantine/last/adopt', {});
    await expect(site.operate('POST', 'drvms/last/start')).rejects.toThrow(/StorageLost/);
    await site.operate('POST', 'drvms/last/start', { acceptStale: true });
    expect(await site.read('last')).toBe('last');
  },
  TIMEOUT_MS,
);
