import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Database } from '../../apps/api/src/platform/database/database.js';
import { MailDispatcher, queueMail } from '../../apps/api/src/platform/mail/mail-dispatcher.js';
import { startApi, type TestApi } from '../support/api.js';
import { runInProcess } from '../support/in-process-command.js';
import { startPostgres, type TestPostgres } from '../support/postgres.js';
import { startSmtpServer } from '../support/smtp-server.js';

let postgres: TestPostgres;
let api: TestApi;
let database: Database;
let dispatcher: MailDispatcher;
let smtp: Awaited<ReturnType<typeof startSmtpServer>>;

beforeAll(async () => {
  postgres = await startPostgres();
  api = await startApi(await postgres.createDatabase());
  database = api.app.get(Database);
  dispatcher = api.app.get(MailDispatcher, { strict: false });
  smtp = await startSmtpServer();
  for (const name of ['physics', 'biology']) (await api.admin.post('/tenants', { name })).expect(201);
}, 120_000);
afterAll(async () => {
  await api?.stop();
  await smtp?.[Symbol.asyncDispose]();
  await postgres?.stop();
});

const save = async (value) => (await api.admin.send('PUT', '/settings/mail.smtp', { value })).expect(200);
const failures = async (client = api.admin) => (await client.get('/mail/failures')).expect(200).items;
const doctor = async () =>
  (await api.admin.post('/diagnosis', {})).expect(200).findings.find(({ check }) => check === 'mail');
/** The first round may have begun before the mail was due. */
async function dispatch() {
  await database.pool.query('UPDATE mail_outbox SET retry_at = NULL');
  await dispatcher.now();
  await dispatcher.now();
}

test('saving a server sends a test, and doctor reports it until a test has passed', async () => {
  expect(await doctor()).toBeUndefined();
  (await api.admin.post('/mail/test', {})).expect(409);

  expect((await save({ ...smtp.setting, secure: true })).mailTest.error).toContain('only for port 465');

  smtp.refusals.set('drvs@example.org', '554 5.7.1 Relay access denied');
  expect((await save(smtp.setting)).mailTest).toEqual({
    recipient: 'drvs@example.org',
    error: expect.stringContaining('Relay access denied'),
  });
  expect(await doctor()).toMatchObject({ status: 'failed', detail: expect.stringContaining('Relay access') });

  smtp.refusals.clear();
  const tested = (await api.admin.post('/mail/test', { to: 'ops@example.org' })).expect(200);
  expect(tested).toEqual({ recipient: 'ops@example.org', error: null });
  expect(smtp.mails.splice(0)).toEqual([
    { to: ['ops@example.org'], text: expect.stringContaining('Test message') },
  ]);
  expect([await failures(), (await doctor()).status]).toEqual([[], 'ok']);
  (await (await api.clientFor('tenant-admin', 'physics')).post('/mail/test', {})).expect(403);
});

test('a greylisted recipient is tried again, and is listed until then', async () => {
  smtp.refusals.set('night@example.org', '450 4.2.0 Greylisted');
  const mail = { origin: 'alert', name: 'disk-full', tenantId: null, subject: 'full', body: '' };
  await database.system((tx) => queueMail(tx, { ...mail, to: 'night@example.org' }));
  await dispatch();
  expect(await failures()).toMatchObject([{ origin: 'alert', name: 'disk-full', isRetried: true }]);
  expect(await failures(await api.clientFor('tenant-admin', 'physics'))).toEqual([]);
  smtp.refusals.clear();
  await dispatch();
  expect([smtp.mails.splice(0).map(({ to }) => to), await failures()]).toEqual([[['night@example.org']], []]);
});

test('a bounced invitation is shown to its department and in doctor, until another arrives', async () => {
  const user = {
    name: 'ana',
    role: 'member',
    tenant: 'physics',
    email: 'anna@example.org',
    withoutPassword: true,
  };
  (await api.admin.post('/users', user)).expect(201);
  smtp.refusals.set(user.email, '550 5.1.1 No such user');
  const invite = async () => {
    (await api.admin.post('/users/ana/links', { purpose: 'invitation', mail: true })).expect(201);
    await dispatch();
  };
  await invite();
  expect(await failures(await api.clientFor('tenant-admin', 'physics'))).toMatchObject([
    { origin: 'invitation', name: 'ana', isRetried: false, error: expect.stringContaining('No such user') },
  ]);
  expect(await failures(await api.clientFor('tenant-admin', 'biology'))).toEqual([]);
  expect(await failures(await api.clientFor('member', 'physics'))).toEqual([]);
  expect(await doctor()).toMatchObject({
    status: 'warning',
    detail: expect.stringContaining('anna@example.org (invitation ana)'),
  });
  expect((await database.pool.query('SELECT FROM mail_outbox WHERE sealed_body IS NOT NULL')).rowCount).toBe(
    0,
  );

  (await api.admin.patch('/users/ana', { email: 'ana@example.org' })).expect(200);
  await invite();
  expect(await failures()).toEqual([]);
});

test('the commands print the result of a test, and list the failures', async () => {
  const env = { DRVS_URL: api.url, DRVS_TOKEN: api.admin.token };
  const drvs = (...words) => runInProcess(words, process.cwd(), env);
  expect((await drvs('setting', 'set', 'mail.smtp', JSON.stringify(smtp.setting))).stderr).toContain(
    'the mail server accepted a test message to drvs@example.org',
  );
  expect(await drvs('mail', 'test', 'anna@example.org')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('No such user'),
  });
  expect((await drvs('mail', 'failures')).stdout).toMatch(/test +anna@example.org +failed .*550/);
});

test('a server that takes no password gets an access token for the client credentials', async () => {
  await using exchange = await startSmtpServer('the token');
  const requests = [];
  await using issuer = createServer(async (request, response) => {
    const form = Object.fromEntries(new URLSearchParams(await text(request)));
    requests.push(form);
    const [status, body] =
      form.client_secret === 'right'
        ? [200, { access_token: 'the token', token_type: 'Bearer', expires_in: 3_599 }]
        : [401, { error: 'invalid_client', error_description: 'The secret has expired' }];
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
  }).listen(0, '127.0.0.1');
  await once(issuer, 'listening');
  const tokenUrl = `http://127.0.0.1:${issuer.address().port}/token`;
  const value = { ...exchange.setting, user: 'drvs@example.org', tokenUrl, clientId: 'drvs' };

  (await api.admin.send('PUT', '/settings/mail.smtp', { value })).expect(400);
  expect((await save({ ...value, clientSecret: 'old' })).mailTest.error).toContain('The secret has expired');
  expect(await save({ ...value, clientSecret: 'right' })).toMatchObject({
    value: { clientSecret: '(set)' },
    mailTest: { error: null },
  });
  expect(requests.at(-1)).toMatchObject({
    grant_type: 'client_credentials',
    scope: 'https://outlook.office365.com/.default',
  });
  expect(exchange.mails).toHaveLength(1);
});
