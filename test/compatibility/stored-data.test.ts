import { randomBytes } from 'node:crypto';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { describeWith } from '../support/requirements.js';
import { eventually, ROOT, type Stack, startStackFrom, untilRunning, words } from '../support/stack.js';
import { RELEASE_BUILD_TIMEOUT_MS, releaseCheckout } from './release.js';

const RELEASE = '0.1.0';
jest.setTimeout(240_000);

const DRVMS = {
  plain: '--cpu 0.3 --memory 300Mi --disk 1Gi --nodes node1',
  stopped: '--cpu 0.3 --memory 300Mi --disk 1Gi --nodes node2',
  replicated: '--cpu 0.9 --memory 900Mi --disk 3Gi --nodes 3 --replicas 2',
};
/** Of each list, the fields that users stored. */
const STORED = {
  'node list': ['id', 'name', 'labels'],
  'tenant list': ['id', 'name', 'quota'],
  'user list': ['id', 'name'],
  'token list': ['id', 'name', 'role', 'expiresAt'],
  'drvm list': ['id', 'name', 'tenant', 'dvos', 'replicas', 'createdAt'],
  'template list': ['id', 'name'],
  'schedule list': ['id', 'name', 'cron', 'timeZone'],
  'alert rules': ['id', 'name', 'metric', 'threshold'],
  'op list --all': ['id', 'kind', 'createdAt'],
};

describeWith('release')(`a data folder that ${RELEASE} wrote`, () => {
  const monday = randomBytes(300_000);
  const today = Buffer.concat([monday, Buffer.from('more\n')]);
  const lists = {};
  let release: string;
  let stack: Stack;
  let user = null;
  let token = null;

  const drvs = (line) => stack.json(...words(line));
  const up = () => drvs('up --detach --no-demo --no-portal --data data');
  const shell = async (drvm, script) => {
    const { code, stdout, stderr } = await stack.drvs('run', drvm, '/bin/sh', '-c', `set -e; ${script}`);
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
    return stdout;
  };
  const expectFile = async (path, bytes) => {
    await drvs(`cp ${path} copy`);
    expect((await readFile(join(stack.data, '../copy'))).equals(bytes)).toBe(true);
  };
  const replicated = () =>
    eventually(
      'the replica is in sync',
      async () => {
        const { body } = await stack.rest('GET', 'drvms/replicated');
        return (
          body.state === 'running' && body.nodes.some(({ isHome, isInStep }) => isInStep && !isHome) && body
        );
      },
      120_000,
    );

  beforeAll(async () => {
    release = await releaseCheckout(RELEASE);
    // The release works only with a database in UTC.
    stack = await startStackFrom(release, ['--no-demo', '--no-portal'], { TZ: 'UTC' });
    await writeFile(join(stack.data, '../monday'), monday);
    await drvs('tenant create physics cpu=4');
    user = await drvs('user create student --tenant physics --role tenant-admin');
    token = await drvs('token create nightly --tenant physics --role member --expires 30d');
    await drvs('node label node1 rack=a1');
    await drvs('template create course --tenant physics --cpu 0.1 --memory 256Mi');
    await drvs('schedule create yearly balance --cron @yearly --time-zone Europe/Madrid');
    await drvs('alert create hot --metric drvm.cpu --above 95');
    for (const [name, size] of Object.entries(DRVMS)) {
      await drvs(`drvm create ${name} --tenant physics ${size}`);
      await drvs(`cp monday ${name}:/home/data`);
      await drvs(`drvm snapshot ${name} --name monday`);
      await shell(
        name,
        'cd /home; echo more >> data; mkdir año; echo text > año/a; ln año/a hard; ln -s año/a soft',
      );
    }
    await drvs('drvm stop stopped');
    await drvs(
      'drvm create jobs --tenant physics --dvos batch --cpu 0.3 --memory 300Mi --disk 1Gi --nodes node3',
    );
    await drvs('cp monday jobs:/data');
    await replicated();
    for (const list of Object.keys(STORED)) lists[list] = await drvs(list);
    await drvs('down --data data');

    const configuration = join(stack.data, '../.config/drvs/config.json');
    const released = await readFile(configuration);
    stack.switchTo(ROOT);
    await up();
    await writeFile(configuration, released);
    await untilRunning(stack, 'plain', 'replicated', 'jobs');
  }, RELEASE_BUILD_TIMEOUT_MS);
  afterAll(() => stack?.stop());

  test.each(Object.entries(STORED))('%s has what it had', async (list, fields) => {
    const stored = (items) => items.map((item) => fields.map((field) => item[field]));
    expect(lists[list].length).toBeGreaterThan(0);
    expect(stored(lists[list]).flat()).not.toContain(undefined);
    expect(stored(await drvs(list))).toEqual(expect.arrayContaining(stored(lists[list])));
  });

  test('its passwords and tokens sign in, and its audit log verifies', async () => {
    expect((await stack.rest('GET', 'drvms/plain', undefined, token.token)).status).toBe(200);
    expect(
      (await stack.rest('POST', 'auth/login', { name: 'student', password: user.password })).status,
    ).toBe(200);
    expect(await stack.drvs('audit', '--verify')).toMatchObject({ code: 0 });
  });

  test('its stopped DRVM is still stopped, and starts', async () => {
    expect((await drvs('drvm show stopped')).state).toBe('stopped');
    await drvs('drvm start stopped');
  });

  test('its batch DRVM has its objects', () => expectFile('jobs:/data', monday));

  test("the release's command line works with this API", async () => {
    stack.switchTo(release);
    try {
      await drvs('cp monday plain:/home/again');
      await expectFile('plain:/home/again', monday);
      const cat = join(release, 'libs/dvos/dist/guest/cat.wasm');
      await writeFile(join(stack.data, '../input'), 'one\ntwo\n');
      expect(await stack.drvs('run', 'plain', '--stdin', 'input', cat)).toMatchObject({
        code: 0,
        stdout: 'one\ntwo\n',
      });
    } finally {
      stack.switchTo(ROOT);
    }
  });

  test("its replica takes over when the primary's files are gone", async () => {
    const { id, nodes } = await replicated();
    await drvs('drvm stop replicated');
    await rm(join(stack.data, 'nodes', nodes.find(({ isHome }) => isHome).node, 'drvms', id, 'data'), {
      recursive: true,
    });
    await drvs('drvm start replicated');
    await replicated();
    await expectFile('replicated:/home/data', today);
  });

  test.each(Object.keys(DRVMS))('the %s DRVM has its files, links and snapshot', async (name) => {
    await expectFile(`${name}:/home/data`, today);
    expect(await shell(name, 'cd /home; echo too >> hard; cat soft')).toBe('text\ntoo\n');
    await drvs(`drvm restore ${name} monday --yes`);
    await expectFile(`${name}:/home/data`, monday);
  });
});
