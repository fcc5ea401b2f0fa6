import { readFileSync } from 'node:fs';
import { DrvsError, MOOSEFS_TRAIT, type NodeNote, pendingNote } from '@drvs/contracts';
import { afterAll, afterEach, beforeAll, describe, expect, test } from '@jest/globals';
import { requestFrom } from '../../apps/api/src/backups/steps/drvm-definition.js';
import {
  checkOpenGuests,
  checkSharedAccounts,
} from '../../apps/api/src/monitoring/diagnosis/account-check.js';
import { buildCommandLine, runCommand } from '../../apps/cli/src/testing/command-line.js';
import { type StartedCluster, startCluster, until } from '../support/cluster.js';

const SIZE = { cpu: 0.1, memoryMiB: 256 };
const LINUX = ['dvos:linux', 'pool:a'];

let site: StartedCluster;
let db: StartedCluster['database']['unrestricted'];
/** The administrator of a department that was created with all defaults. */
let head: string;

const rest = (method, path, body?, token = head) => site.cluster.rest(token, method, path, body);
const setDefault = (value) => rest('PUT', 'settings/site.defaultDvos', { value }, site.admin);
const drvs = (line, input?) =>
  runCommand(line.split(' '), { DRVS_URL: site.api.url, DRVS_TOKEN: head }, input);
const graphql = async (query) => {
  const headers = { authorization: `Bearer ${head}`, 'content-type': 'application/json' };
  const body = JSON.stringify({ query });
  return (await fetch(`${site.api.url}/graphql`, { method: 'POST', headers, body })).json();
};
const settled = () =>
  until('all operations end', async () => !(await db.operation.count({ where: { endedAt: null } })));
const create = async (name, more = {}) => {
  const created = await rest('POST', 'drvms', { name, ...SIZE, ...more });
  await settled();
  return created;
};
const kinds = async () =>
  Object.fromEntries(
    (await rest('GET', 'drvms')).items.map(({ name, dvos, accounts }) => [
      name,
      `${dvos} ${accounts ?? 'shared'}`,
    ]),
  );

async function node(name, traits, notes: NodeNote[] = []) {
  const agent = await site.cluster.node(name);
  const plain = agent.inventory();
  agent.inventory = () => ({
    ...plain,
    traits: [...traits, 'reported'],
    notes,
  });
  agent.containerCall = (_drvm, method) => {
    throw new DrvsError('NotFound', `no ${method} here`);
  };
  agent.emit('inventory', agent.inventory());
  await until(`the traits of ${name}`, () =>
    db.node.count({ where: { name, foundTraits: { has: 'reported' } } }),
  );
}

beforeAll(async () => {
  buildCommandLine();
  site = await startCluster();
  db = site.database.unrestricted;
  await rest('DELETE', 'settings/site.defaultDvos', undefined, site.admin);
  const { id } = await rest('POST', 'tenants', { name: 'biology' }, site.admin);
  head = await site.cluster.token('tenant-admin', id);
  for (const name of ['ana', 'beto'])
    await db.user.create({ data: { name, passwordHash: '', role: 'member', tenantId: id } });
}, 120_000);

afterAll(() => site?.stop());

afterEach(async () => {
  await settled();
  site.cluster.stop();
  await db.course.deleteMany();
  await db.waitingRequest.deleteMany();
  await site.cluster.empty('operation', 'drvm', 'template', 'node');
  await rest('DELETE', 'settings/site.defaultDvos', undefined, site.admin);
});

describe('a DRVM with only a name and sizes', () => {
  test('is linux with personal accounts through every interface, in a new department', async () => {
    await node('n1', LINUX);
    await rest('POST', 'templates', { name: 'small', body: SIZE });
    expect(await create('rest')).not.toHaveProperty('warnings');
    await rest('POST', 'drvms/batch', { drvms: [{ name: 'batch', ...SIZE }] });
    await rest('POST', 'templates/small/drvms', { name: 'template' });
    await rest('POST', 'templates/small/import', { rows: [{ name: 'import' }] });
    await graphql(
      'mutation { createDrvm(input: { name: "graphql", cpu: 0.1, memoryMiB: 256 }) { drvm { id } } }',
    );
    await drvs('drvm create cli --cpu 0.1 --memory 256Mi');
    await drvs(
      'apply -f -',
      'version: 1\ndepartments: { biology: { drvms: { apply: { cpu: 0.1, memory: 256Mi } } } }',
    );
    const names = ['rest', 'batch', 'template', 'import', 'graphql', 'cli', 'apply'];
    expect(await kinds()).toEqual(Object.fromEntries(names.map((name) => [name, 'linux personal'])));

    expect(await create('plan', { dryRun: true })).toHaveProperty('largestJob');
    await node('n2', []);
    const onN2 = 'drvm explain --cpu 0.1 --memory 256Mi --nodes n2 --json';
    expect(JSON.parse(String((await drvs(onN2)).stdout)).verdict).toBe('never');
    expect(JSON.parse(String((await drvs(`${onN2} --dvos mol`)).stdout)).verdict).toBe('now');
    const addDrvms = [{ tenant: 'biology', cpu: 0.2, memoryMiB: 512, nodes: 2 }];
    expect((await rest('POST', 'what-if', { addDrvms }, site.admin)).violations).toMatchObject([
      { rule: 'no-place' },
    ]);
    const lease = { startsAt: new Date(Date.now() + 86_400_000).toISOString(), forSeconds: 3_600 };
    await create('later', { lease });
    expect((await db.waitingRequest.findFirst()).input).toMatchObject({
      dvos: 'linux',
      accounts: 'personal',
    });
  }, 120_000);

  test('has one account with an owner or on request, and a file that is applied again leaves that', async () => {
    await node('n1', LINUX);
    await create('own', { owner: 'ana' });
    await create('old', { accounts: 'shared' });
    expect(await kinds()).toEqual({ own: 'linux shared', old: 'linux shared' });
    const file = 'version: 1\ndepartments: { biology: { drvms: { old: { cpu: 0.1, memory: 256Mi } } } }';
    expect(String((await drvs('apply -f -', file)).stdout)).toBe('no changes\n');
    const converting = file.replace('cpu:', 'accounts: personal, cpu:');
    expect((await drvs('apply -f -', converting)).stderr).toContain('drvs account convert old');
    const exported = String((await drvs('export')).stdout);
    expect(exported).toMatch(/dvos: linux\n +accounts: shared/);
    expect(String((await drvs('apply -f -', exported)).stdout)).toBe('no changes\n');
  }, 120_000);

  test('is mol where no node offers linux, and the responses and the command line say so', async () => {
    await node('n1', []);
    const warnings = [expect.stringContaining('no node offers linux')];
    expect(await create('rest')).toMatchObject({ drvm: { dvos: 'mol' }, warnings });
    expect(await create('plan', { dryRun: true })).toMatchObject({ warnings });
    expect(await create('chosen', { dvos: 'mol' })).not.toHaveProperty('warnings');
    expect((await drvs('drvm create cli --cpu 0.1 --memory 256Mi')).stderr).toContain('no node offers linux');
    await rest('POST', 'templates', { name: 'small', body: SIZE });
    const course = await drvs(
      'course create nets --template small --roster - --dry-run',
      'username\ncarla\n',
    );
    expect(`${course.stdout}${course.stderr}`).toContain('no node offers linux');
    expect(await rest('GET', 'site')).toMatchObject({ defaultDvos: 'mol', lacksLinux: true });
  }, 120_000);

  test('is refused, and not mol, while a node is still trying its programs', async () => {
    await node('n1', [], [pendingNote('linux')]);
    await expect(create('early')).rejects.toMatchObject({ code: 'InsufficientResources' });
  });

  test('is refused on MooseFS unless it asks for a shared account', async () => {
    await node('n1', [...LINUX, MOOSEFS_TRAIT]);
    for (const dryRun of [true, false])
      await expect(create('lab', { dryRun })).rejects.toMatchObject({
        hint: expect.stringContaining('--accounts shared'),
      });
    await create('lab', { accounts: 'shared' });
    expect(await kinds()).toEqual({ lab: 'linux shared' });
  });

  test('follows the setting, as new departments do, but a course keeps the kind that it began with', async () => {
    await node('n1', LINUX);
    await setDefault('mol');
    expect(await create('lab')).toMatchObject({ drvm: { dvos: 'mol' } });
    expect((await rest('POST', 'tenants', { name: 'history' }, site.admin)).allowedDvos).toEqual([]);
    await rest('POST', 'templates', { name: 'small', body: SIZE });
    await drvs('course create nets --template small --roster - --no-invitations --yes', 'username\ncarla\n');
    await setDefault('linux');
    expect(await rest('GET', 'courses/nets')).toMatchObject({ dvos: 'mol' });
    expect((await db.course.findFirst()).request).toMatchObject({ dvos: 'mol' });
  }, 120_000);
});

test('the migration keeps mol on a site that has users', async () => {
  const path = '../../prisma/migrations/20270108000020_default_dvos/migration.sql';
  await db.$executeRawUnsafe(readFileSync(new URL(path, import.meta.url), 'utf8'));
  expect((await rest('GET', 'settings', undefined, site.admin)).items).toContainEqual(
    expect.objectContaining({ key: 'site.defaultDvos', value: 'mol' }),
  );
});

test('a DRVM from a backup has the kind and the accounts of the backup', () => {
  const restored = (more) => requestFrom({ name: 'lab', request: { ...SIZE, ...more } }, {}, false);
  expect(restored({}).dvos).toBe('mol');
  expect(restored({ dvos: 'linux' }).accounts).toBe('shared');
  expect(restored({ dvos: 'linux', accounts: 'personal' }).accounts).toBe('personal');
});

test("an owner's account is not opened to the department, and doctor names the accounts that several people use", async () => {
  await node('n1', LINUX);
  await create('own', { owner: 'ana' });
  await create('group', { owner: 'ana', accounts: 'personal' });
  await expect(rest('PUT', 'drvms/own/owner', { owner: null })).rejects.toMatchObject({
    code: 'StateConflict',
  });
  await rest('PUT', 'drvms/group/owner', { owner: null });
  expect(await checkSharedAccounts(db)).toBeUndefined();

  await create('old', { accounts: 'shared' });
  await rest('PUT', 'drvms/own/shares/beto', { access: 'use' });
  expect(await checkSharedAccounts(db)).toMatchObject({
    status: 'warning',
    detail: expect.stringContaining('biology~old, biology~own'),
    remedy: expect.stringContaining('drvs account convert'),
  });

  expect(await checkOpenGuests(db)).toBeUndefined();
  await db.drvm.updateMany({ where: { name: { in: ['old', 'own'] } }, data: { dvos: 'vm' } });
  expect(await checkOpenGuests(db)).toMatchObject({
    status: 'warning',
    detail: expect.stringMatching(/has sudo.* in biology~old$/),
    remedy: expect.stringContaining('drvs drvm owner'),
  });
  await rest('PUT', 'drvms/old/owner', { owner: 'ana' });
  expect(await checkOpenGuests(db)).toBeUndefined();
});
