import { once } from 'node:events';
import { DrvsError } from '@drvs/contracts';
import { afterAll, afterEach, beforeAll, beforeEach, expect, jest, test } from '@jest/globals';
import type { AgentPeer } from '../support/agent-peer.js';
import { ApiClient } from '../support/api.js';
import { type StartedCluster, startCluster, until } from '../support/cluster.js';
import { digestOf } from '../support/image-archives.js';

const TEST_MS = 240_000;
const MIB = 2 ** 20;
const GIB = 2 ** 30;
jest.setTimeout(TEST_MS);

let started: StartedCluster;
let db: StartedCluster['database']['unrestricted'];
let agent: AgentPeer;
let admin: ApiClient;
let physics: ApiClient;
let chemistry: ApiClient;
/** What the agent was asked, and the size of the next image. */
let asked = [];
let sizeBytes = MIB;

const createImage = ({ source }) => ({
  digest: digestOf(source.repository ?? source.kind),
  sizeBytes,
  files: 1,
  architecture: 'amd64',
  environment: [],
});

beforeAll(async () => {
  started = await startCluster();
  const { api, cluster } = started;
  db = started.database.unrestricted;
  await cluster.tenant('chemistry');
  await db.tenant.updateMany({ data: { allowedDvos: ['linux'] } });
  admin = api.admin;
  physics = await api.clientFor('tenant-admin', 'physics');
  chemistry = await api.clientFor('tenant-admin', 'chemistry');
  await set('images.registries', ['registry.test', 'http://127.0.0.1:5000']);
  agent = await cluster.node('node1');
  agent.before = (method, _, params) => void asked.push({ method, ...params });
  agent.emit('inventory', { ...agent.inventory(), traits: ['dvos:linux', 'pool:a'] });
  await until(
    'the node has a pool',
    () => db.node.count({ where: { foundTraits: { has: 'pool:a' } } }),
    TEST_MS,
  );
}, TEST_MS);

afterAll(async () => {
  started?.cluster.stop();
  await started?.stop();
}, TEST_MS);

beforeEach(() => {
  [asked, sizeBytes, agent.createImage] = [[], MIB, createImage];
});

afterEach(async () => {
  for (const { id } of await db.drvm.findMany()) await ended(admin.delete(`/drvms/${id}`));
  await db.image.deleteMany();
  await db.tenant.updateMany({ data: { quotaDiskGiB: null } });
}, TEST_MS);

const set = async (key, value) => (await admin.send('PUT', `/settings/${key}`, { value })).expect(200);
const refusal = async (request) => {
  const { code, detail } = (await request).body;
  return `${code}: ${detail}`;
};

async function ended(request) {
  const accepted = (await request).expect(202);
  for (const { id } = accepted.operation ?? accepted; ;) {
    const operation = (await admin.get(`/operations/${id}/wait`)).expect(200);
    if (!['queued', 'running'].includes(operation.state)) return operation;
  }
}
const succeeds = async (request) => expect(await ended(request)).toMatchObject({ state: 'succeeded' });
const pull = (client, name, reference = `registry.test/${name}`) =>
  client.post('/images/pull', { name, reference });
const create = (client, more) =>
  client.post('/drvms', { name: 'lab', dvos: 'linux', accounts: 'shared', cpu: 1, memoryMiB: 512, ...more });
const namesFor = async (client) => (await client.get('/images')).expect(200).items.map(({ name }) => name);
const requestsOf = (method) => asked.filter((request) => request.method === method);

/** The agent holds its response until the returned function is called, or the call is cancelled. */
function holdImages() {
  const { promise, resolve } = Promise.withResolvers();
  agent.createImage = (params, { signal }) =>
    Promise.race([promise, once(signal, 'abort')]).then(() => createImage(params));
  return resolve;
}

test('a department sees, uses and deletes only its own images', async () => {
  await succeeds(pull(physics, 'base'));
  const { id } = (await physics.get('/images/base')).expect(200);
  expect([await namesFor(physics), await namesFor(chemistry), await namesFor(admin)]).toEqual([
    ['base'],
    [],
    ['base'],
  ]);
  for (const image of ['base', 'physics~base', id]) {
    expect(await refusal(chemistry.get(`/images/${image}`))).toMatch(/^NotFound/);
    expect(await refusal(chemistry.delete(`/images/${image}`))).toMatch(/^NotFound/);
    expect(await refusal(chemistry.post('/images/build', { name: 'x', from: image, commands: [] }))).toMatch(
      /^NotFound/,
    );
  }
  expect(await refusal(create(chemistry, { image: `base@${digestOf('registry.test/base')}` }))).toMatch(
    /^NotFound/,
  );
  expect(
    await refusal(
      chemistry.post('/images/pull', { name: 'x', tenant: 'physics', reference: 'registry.test/x' }),
    ),
  ).toMatch(/^NotFound/);
  await succeeds(pull(chemistry, 'base'));
  expect(await refusal(admin.get('/images/base'))).toMatch(/^InvalidInput: several departments/);
  await succeeds(admin.delete('/images/physics~base'));
  expect(requestsOf('image.delete')).toEqual([
    { method: 'image.delete', id, heirs: [(await db.image.findFirstOrThrow()).id] },
  ]);
  expect([await namesFor(physics), await namesFor(chemistry)]).toEqual([[], ['base']]);
  const recorded = { where: { tenantId: started.tenantId }, orderBy: { id: 'asc' } };
  expect((await db.event.findMany(recorded)).map(({ kind }) => kind)).toEqual([
    'image.created',
    'image.deleted',
  ]);
  expect((await db.auditEntry.findMany(recorded)).map(({ action }) => action).slice(-2)).toEqual([
    'image.pull',
    'image.delete',
  ]);
  expect(await refusal(admin.delete('/tenants/chemistry'))).toMatch(/still has images/);
});

test('only administrators of a department that may use linux change images', async () => {
  await succeeds(pull(physics, 'base'));
  for (const role of ['member', 'auditor']) {
    const client = await started.api.clientFor(role, 'physics');
    expect(await namesFor(client)).toEqual(['base']);
    expect(await refusal(pull(client, 'other'))).toMatch(/^NotAllowed/);
    expect(await refusal(client.delete('/images/base'))).toMatch(/^NotAllowed/);
  }
  await started.cluster.tenant('history');
  expect(await refusal(pull(await started.api.clientFor('tenant-admin', 'history'), 'base'))).toMatch(
    /^NotAllowed/,
  );
  expect(await refusal(new ApiClient(admin.url, null).get('/images'))).toMatch(/^NotAuthenticated/);
});

test('a reference must name an allowed registry, and nothing else reaches a node', async () => {
  for (const reference of [
    'debian',
    'library/debian:12',
    'oci:/etc',
    'dir:a/b',
    'docker://registry.test/a',
    'registry.test/../a',
    'user@registry.test/a',
    'registry.test/a b',
  ])
    expect(await refusal(pull(physics, 'x', reference))).toMatch(/^InvalidInput/);
  for (const reference of [
    'other.test/a',
    'registry.test:444/a',
    'registry.test.other.test/a',
    '127.0.0.1:5001/a',
  ])
    expect(await refusal(pull(physics, 'x', reference))).toMatch(/^NotAllowed/);
  await succeeds(pull(physics, 'one', `Registry.test/a/b:1@${digestOf('')}`));
  await succeeds(pull(physics, 'two', '127.0.0.1:5000/a'));
  expect(requestsOf('image.create').map(({ source }) => source)).toEqual([
    { kind: 'pull', repository: 'registry.test/a/b', version: `@${digestOf('')}`, isPlainHttp: false },
    { kind: 'pull', repository: '127.0.0.1:5000/a', version: ':latest', isPlainHttp: true },
  ]);
});

test('a DRVM gets the digest of its image, which then cannot be deleted', async () => {
  const digest = digestOf('registry.test/base');
  await succeeds(pull(physics, 'base'));
  expect(await refusal(create(physics, { image: 'none' }))).toBe(
    'NotFound: the department physics has no image none',
  );
  expect(await refusal(create(physics, { image: `base@${digestOf('other')}` }))).toMatch(/^NotFound/);
  expect(await refusal(create(physics, { image: 'base', dvos: 'mol' }))).toMatch(/^InvalidInput/);
  const template = (dvos) => physics.post('/templates', { name: 'kit', body: { dvos, image: 'base' } });
  expect((await template('vm')).expect(400).detail).toBe('the image base is for linux DRVMs');
  (await template('linux')).expect(201);
  (await physics.patch('/templates/kit', { body: { dvos: 'vm' } })).expect(400);
  await succeeds(create(physics, { image: `renamed@${digest}` }));
  await succeeds(create(physics, { name: 'plain', image: 'host' }));
  expect(requestsOf('drvm.start').map(({ linux }) => linux.image)).toEqual([digest, null]);
  expect((await physics.get('/drvms/lab')).body.image).toBe(`base@${digest}`);
  expect(await refusal(physics.delete('/images/base'))).toBe('StateConflict: the image base is used by lab');
  await succeeds(physics.delete('/drvms/lab'));
  await succeeds(physics.delete('/images/base'));
});

test('images and DRVMs share the disk quota', async () => {
  await db.tenant.updateMany({ data: { quotaDiskGiB: 3 } });
  await succeeds(create(physics, { diskGiB: 1 }));
  await succeeds(pull(physics, 'base'));
  expect((await admin.get('/tenants/physics')).body.used.diskGiB).toBe(2);
  expect(await refusal(create(physics, { name: 'second', diskGiB: 2 }))).toMatch(/^QuotaExceeded/);
  agent.createImage = ({ maxBytes }) => {
    throw new DrvsError('PayloadTooLarge', 'too large', { details: { maxBytes } });
  };
  expect((await ended(pull(physics, 'big'))).error).toMatchObject({ code: 'QuotaExceeded' });
  expect(requestsOf('image.create').map(({ maxBytes }) => maxBytes)).toEqual([2 * GIB, 2 * GIB - MIB]);
});

test('of two images that fit only alone, one is refused and its files are deleted', async () => {
  await db.tenant.updateMany({ data: { quotaDiskGiB: 3 } });
  sizeBytes = 2 * GIB;
  const release = holdImages();
  const both = [await pull(physics, 'one'), await pull(physics, 'two')];
  expect(await refusal(pull(physics, 'one'))).toMatch(/^OperationUnderWay: an image named one/);
  expect(await refusal(pull(physics, 'three'))).toMatch(/^OperationUnderWay: physics is already creating 2/);
  await until('both are at the node', async () => requestsOf('image.create').length === 2, TEST_MS);
  release();
  expect((await Promise.all(both.map(ended))).map(({ error }) => error?.code).sort()).toEqual([
    'QuotaExceeded',
    undefined,
  ]);
  const [kept] = await db.image.findMany();
  expect(requestsOf('image.delete').map(({ id }) => id === kept.id)).toEqual([false]);
});

test('a cancelled build stops at the node and stores nothing', async () => {
  await succeeds(pull(physics, 'base'));
  expect(
    await refusal(physics.post('/images/build', { name: 'x', from: 'host', commands: ['true'] })),
  ).toMatch(/host cannot be a base/);
  holdImages();
  const build = await physics.post('/images/build', { name: 'x', from: 'base', commands: ['true'] });
  await until('it is at the node', async () => requestsOf('image.create').length === 2, TEST_MS);
  expect(requestsOf('image.create')[1].source.outbound).toEqual([]);
  await physics.post(`/operations/${build.body.id}/cancel`);
  expect(await ended(build)).toMatchObject({ state: 'cancelled' });
  expect(await namesFor(physics)).toEqual(['base']);
  expect(requestsOf('image.delete')).toHaveLength(1);
});

test('an upload goes to the node in pieces, and is refused past the limit', async () => {
  const upload = (name, body) =>
    fetch(`${admin.url}/api/v1/images/import?name=${name}`, {
      method: 'POST',
      headers: { authorization: `Bearer ${physics.token}`, 'content-type': 'application/octet-stream' },
      body,
      duplex: 'half',
    }).then((response) => response.json());
  await set('images.maxMiB', 3);
  expect(await upload('big', Buffer.alloc(4 * MIB))).toMatchObject({ code: 'PayloadTooLarge' });
  expect(requestsOf('image.upload')).toEqual([]);
  expect(await upload('big', new Blob([Buffer.alloc(4 * MIB)]).stream())).toMatchObject({
    code: 'PayloadTooLarge',
  });
  expect(requestsOf('image.upload').map(({ offset }) => offset / MIB)).toEqual([0, 1, 2]);
  expect(requestsOf('image.delete')).toHaveLength(1);
  const operation = await upload('small', Buffer.alloc(MIB + 1));
  await succeeds({ expect: () => operation });
  expect(await upload('small', 'x')).toMatchObject({ code: 'AlreadyExists' });
});
