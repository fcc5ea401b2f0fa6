import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { queueJobMail } from '../../apps/api/src/drvms/agent-channel/job-mail.js';
import { type StartedCluster, startCluster } from '../support/cluster.js';

let site: StartedCluster;
let drvm: { id: string; tenantId: string; request: object };
const ids: Record<string, string> = {};

beforeAll(async () => {
  site = await startCluster();
  await site.cluster.node('node1');
  const rest = (method, path, body?) => site.cluster.rest(site.admin, method, path, body);
  const { operation } = await rest('POST', 'drvms', {
    name: 'lab',
    tenant: 'physics',
    cpu: 0.1,
    memoryMiB: 192,
  });
  await rest('GET', `operations/${operation.id}/wait?timeoutSeconds=120`);
  const database = site.database.unrestricted;
  drvm = await database.drvm.findFirstOrThrow();
  for (const [name, siteAccount] of [
    ['ana', 'garcia'],
    ['garcia', 'optics'],
    ['beto', 'optics'],
  ]) {
    const data = { name, siteAccount, email: `${name}@example.org`, role: 'member', passwordHash: '' };
    ids[name] = (await database.user.create({ data: { ...data, tenantId: drvm.tenantId } })).id;
  }
}, 120_000);

afterAll(async () => {
  site?.cluster.stop();
  await site?.stop();
});

async function recipientsOf(accounts: string, data: object): Promise<string[]> {
  const text = randomUUID();
  await site.database.system(async (tx) => {
    await tx.drvm.update({ where: { id: drvm.id }, data: { request: { ...drvm.request, accounts } } });
    await queueJobMail(tx, drvm.tenantId, { drvmId: drvm.id, text, data });
  });
  const { rows } = await site.database.pool.query('SELECT recipients FROM mail_outbox WHERE body = $1', [
    text,
  ]);
  return rows.flatMap(({ recipients }) => recipients);
}

test('job mail goes to the id of its submitter, whatever the account is called', async () => {
  expect(await recipientsOf('site', { user: 'optics', personId: ids.beto })).toEqual(['beto@example.org']);
});

test('a namesake gets no mail of a deleted user, or of a token', async () => {
  for (const personId of [randomUUID(), `token:${randomUUID()}`])
    expect(await recipientsOf('shared', { user: 'ana', personId })).toEqual([]);
});

test('without an id, a site account means its only user', async () => {
  expect(await recipientsOf('site', { user: 'garcia' })).toEqual(['ana@example.org']);
  expect(await recipientsOf('site', { user: 'optics' })).toEqual([]);
});

test('without an id, a user who was created after the submission gets nothing', async () => {
  expect(await recipientsOf('shared', { user: 'ana', submittedAt: 1 })).toEqual([]);
  expect(await recipientsOf('shared', { user: 'ana', submittedAt: Date.now() })).toEqual(['ana@example.org']);
});
