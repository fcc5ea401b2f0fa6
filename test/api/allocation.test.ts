import type {
  DrvmView,
  ImportRowView,
  ImportView,
  LeaseView,
  NodeRulesView,
  OperationView,
  Page,
  Problem,
  RosterView,
  TemplateView,
  TenantView,
  WaitingView,
} from '@drvs/contracts';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { LeaseLoop } from '../../apps/api/src/drvms/leases/lease-loop.js';
import { QueueService } from '../../apps/api/src/drvms/lifecycle/queue.service.js';
import { Database } from '../../apps/api/src/platform/database/database.js';
import { AgentPeer } from '../support/agent-peer.js';
import { addNode, startApi, type TestApi } from '../support/api.js';
import { TestCluster, until } from '../support/cluster.js';
import { exclusively } from '../support/exclusive-database.js';
import { startPostgres, type TestPostgres } from '../support/postgres.js';

let postgres: TestPostgres;
let api: TestApi;
beforeAll(async () => {
  postgres = await startPostgres();
  api = await startApi(await postgres.createDatabase());
  // Only the passes of the tests: one by itself could write over what a test has just changed in a request.
  await api.app.get(QueueService, { strict: false }).stop();
  // Leases are checked only by the tests' clock.
  await api.app.get(LeaseLoop).stop();
});
beforeEach(() => new TestCluster(api).empty('operation', 'drvm', 'node', 'event', 'template', 'tenant'));
afterAll(async () => {
  await api?.stop();
  await postgres?.stop();
});

const WITHIN_MS = 60_000;
const db = () => api.app.get(Database).unrestricted;
const create = <T = Problem>(body: object) => api.admin.post<T>('/drvms', body);
const drvm = (name: string, tenant: string, cpu: number, more: object = {}) => ({
  name,
  tenant,
  cpu,
  memoryMiB: 200,
  diskGiB: 0,
  ...more,
});
type Placed = { waiting: WaitingView } & { operation: OperationView; drvm: DrvmView };

/** As if it had been deleted. */
async function free(name: string): Promise<void> {
  await exclusively(api.app.get(Database), (tx) => tx.drvm.deleteMany({ where: { name } }));
}

const queue = async () => (await api.admin.get<{ items: WaitingView[] }>('/queue')).expect(200).items;
const stateOf = async (id: string) => (await api.admin.get<WaitingView>(`/queue/${id}`)).expect(200);

describe('the queue', () => {
  const passes = () => api.app.get(QueueService, { strict: false });
  const isLetIn = async (id: string) => {
    await passes().check();
    const view = await stateOf(id);
    return view.state === 'admitted' && view;
  };

  beforeEach(async () => {
    await addNode(api, 'node1');
    for (const name of ['fisica', 'quimica']) (await api.admin.post('/tenants', { name })).expect(201);
  });

  it('lets in what waits when room appears, the department with the smallest share first', async () => {
    (await create(drvm('full', 'fisica', 0.5))).expect(202);
    (await create(drvm('rest', 'fisica', 0.5))).expect(202);
    const first = (await create<Placed>(drvm('f', 'fisica', 0.5, { whenFull: 'wait' }))).expect(201).waiting;
    const second = (await create<Placed>(drvm('q', 'quimica', 0.5, { whenFull: 'wait' }))).expect(
      201,
    ).waiting;
    expect((await queue()).map(({ name, position }) => [name, position])).toEqual([
      ['q', 1],
      ['f', 2],
    ]);
    expect(first.reason).toContain('none of 1 nodes qualifies');
    await free('full');
    const admitted = await until('the first of the queue', () => isLetIn(second.id), WITHIN_MS);
    expect(admitted).toMatchObject({ drvm: 'q', position: null });
    expect((await api.admin.get<OperationView>(`/operations/${admitted.operation}`)).expect(200).kind).toBe(
      'drvm.create',
    );
    expect((await stateOf(first.id)).state).toBe('waiting');
    await free('rest');
    await until('the second of the queue', () => isLetIn(first.id), WITHIN_MS);
  });

  it('does not take what can never be, and gives up what no longer may be', async () => {
    expect((await create(drvm('huge', 'fisica', 5, { whenFull: 'wait' }))).expect(422).details?.verdict).toBe(
      'never',
    );
    (await create(drvm('full', 'fisica', 1))).expect(202);
    const { id } = (await create<Placed>(drvm('later', 'fisica', 0.5, { whenFull: 'wait' }))).expect(
      201,
    ).waiting;
    expect((await create(drvm('later', 'fisica', 0.5, { whenFull: 'wait' }))).expect(409).code).toBe(
      'AlreadyExists',
    );
    (await api.admin.delete(`/queue/${id}`)).expect(200);
    expect((await api.admin.delete<Problem>(`/queue/${id}`)).expect(409).detail).toContain(
      'no longer queued',
    );
    expect((await stateOf(id)).state).toBe('cancelled');
    // A department sees its own requests only.
    const other = await api.clientFor('tenant-admin', 'quimica');
    (await other.get(`/queue/${id}`)).expect(404);
    expect((await other.get<{ items: WaitingView[] }>('/queue')).expect(200).items).toEqual([]);
  });

  it('lets a large request gather room though small ones keep coming', async () => {
    for (const n of [0, 1]) (await create(drvm(`held${n}`, 'quimica', 0.5))).expect(202);
    const large = (await create<Placed>(drvm('large', 'fisica', 1, { whenFull: 'wait' }))).expect(
      201,
    ).waiting;
    await db().waitingRequest.update({
      where: { id: large.id },
      data: { holdUntil: new Date(Date.now() + 600_000), passedOver: 5 },
    });
    const small = (await create<Placed>(drvm('small', 'fisica', 0.2, { whenFull: 'wait' }))).expect(
      201,
    ).waiting;
    const looksBefore = (await stateOf(large.id)).attempts;
    await free('held0');
    await passes().check();
    expect((await stateOf(large.id)).attempts).toBe(looksBefore + 1);
    expect((await stateOf(small.id)).state).toBe('waiting');
    await free('held1');
    await until('the large one', () => isLetIn(large.id), WITHIN_MS);
  });

  it('keeps a creation whose lease begins later until then', async () => {
    const startsAt = new Date(Date.now() + 3_600_000).toISOString();
    const lease = { startsAt, forSeconds: 3_600 };
    const { id, notBefore } = (await create<Placed>(drvm('course', 'fisica', 0.5, { lease }))).expect(
      201,
    ).waiting;
    expect(notBefore).toBe(startsAt);
    expect(await isLetIn(id)).toBe(false);
    await db().waitingRequest.update({ where: { id }, data: { notBefore: new Date() } });
    await until('the start of the lease', () => isLetIn(id), WITHIN_MS);
    const made = (await api.admin.get<LeaseView>('/drvms/course/lease')).expect(200);
    expect(Date.parse(made.endsAt) - Date.parse(made.startsAt)).toBe(3_600_000);
  });
});

describe('shares', () => {
  it('are shown with the weight, and weights are set', async () => {
    await addNode(api, 'node1', { memoryMiB: 2_000 });
    (await api.admin.post('/tenants', { name: 'fisica', weight: 2 })).expect(201);
    (await create(drvm('a', 'fisica', 0.25, { memoryMiB: 1_000 }))).expect(202);
    // What the cluster has in all is read anew every few seconds.
    const tenant = await until('its share of what there is now', async () => {
      const view = (await api.admin.get<TenantView>('/tenants/fisica')).expect(200);
      return view.dominantShare.share === 0.5 && view;
    });
    expect(tenant).toMatchObject({ weight: 2, dominantShare: { class: 'memoryMiB' } });
    expect((await api.admin.patch<TenantView>('/tenants/fisica', { weight: 3 })).expect(200).weight).toBe(3);
    for (const weight of [0, -1, 1e9]) (await api.admin.patch('/tenants/fisica', { weight })).expect(400);
  });
});

describe('leases', () => {
  let cluster: TestCluster;
  beforeEach(async () => {
    cluster = new TestCluster(api);
    // The time of the last check is kept as a setting, and each test moves it.
    await cluster.empty('setting');
    await cluster.node('node1');
    (await api.admin.post('/tenants', { name: 'fisica' })).expect(201);
    (await create(drvm('aula', 'fisica', 0.5, { lease: { forSeconds: 86_400, keepSeconds: 3_600 } }))).expect(
      202,
    );
    await settlesAs('running');
  });
  afterEach(() => cluster.stop());

  const settlesAs = (state: string) =>
    until(`aula is ${state}`, async () => {
      const isBusy = (await db().operation.count({ where: { endedAt: null } })) > 0;
      return !isBusy && (await api.admin.get<DrvmView>('/drvms/aula')).expect(200).state === state;
    });

  const events = async () =>
    (await api.admin.get<Page<{ kind: string }>>('/events?limit=500'))
      .expect(200)
      .items.map(({ kind }) => kind);
  /** Looks at leases as if it were so much later, twice: a jump of the clock is believed when it has held. */
  async function later(seconds: number): Promise<void> {
    const then = Date.now() + seconds * 1_000;
    const loop = api.app.get(LeaseLoop);
    await loop.check(new Date(then));
    await loop.check(new Date(then + 61_000));
  }

  it('warn, end, stop, and are extended; a DRVM whose lease has ended does not start', async () => {
    await later(86_400 - 1_800);
    expect(await events()).toContain('lease.ending');
    await later(86_400 + 60);
    const ended = (await api.admin.get<LeaseView>('/drvms/aula/lease')).expect(200);
    expect(ended.state).toBe('ended');
    expect(ended.filesUntil).not.toBeNull();
    const stops = (await api.admin.get<Page<OperationView>>('/operations?drvm=aula')).expect(200).items;
    expect(stops[0]?.kind).toBe('drvm.stop');
    await settlesAs('stopped');
    expect((await api.admin.post<Problem>('/drvms/aula/start')).expect(409).detail).toBe(
      'the lease of aula has ended',
    );
    (await api.admin.post('/drvms/aula/lease/extend', { bySeconds: 3 * 86_400 })).expect(200);
    (await api.admin.post('/drvms/aula/start')).expect(202);
  });

  it('do not end on the word of a clock that jumped once', async () => {
    const loop = api.app.get(LeaseLoop);
    await loop.check(new Date());
    await loop.check(new Date(Date.now() + 400 * 86_400_000));
    await loop.check(new Date());
    expect((await api.admin.get<LeaseView>('/drvms/aula/lease')).expect(200).state).toBe('active');
  });

  it('include the whole local day of an end that is given as a date, also in an imported table', async () => {
    const year = new Date().getFullYear() + 1;
    const set = await api.admin.send<LeaseView>('PUT', '/drvms/aula/lease', { endsAt: `${year}-01-14` });
    expect(new Date(set.expect(200).endsAt)).toEqual(new Date(year, 0, 14, 23, 59, 59, 999));
    (await api.admin.send('PUT', '/drvms/aula/lease', { endsAt: `${year}-02-30` })).expect(400);
    const body = { cpu: 0.1, memoryMiB: 200 };
    (await api.admin.post('/templates', { name: 'dated', tenant: 'fisica', body })).expect(201);
    const file = Buffer.from(`name,lease\nana,${year}-01-14`).toString('base64');
    const lines = { file, dryRun: true, timeZone: 'America/Argentina/Buenos_Aires' };
    expect(
      (await api.admin.post<ImportView>('/templates/dated/import', lines)).expect(200).rows,
    ).toMatchObject([{ values: { leaseEndsAt: `${year}-01-15T02:59:59.999Z` } }]);
  });

  it('keep the terms that a change does not mention', async () => {
    const change = async (terms: object) =>
      (await api.admin.send<LeaseView>('PUT', '/drvms/aula/lease', terms)).expect(200);
    const terms = { keepSeconds: 90 * 86_400, idleAction: 'stop', idleAfterSeconds: 600 };
    await change({ forSeconds: 7_200, ...terms });
    const endsAt = new Date(Date.now() + 30 * 86_400_000).toISOString();
    expect(await change({ endsAt })).toMatchObject({ endsAt, ...terms });
    expect(await change({ idleAction: 'notify' })).toMatchObject({ endsAt, ...terms, idleAction: 'notify' });
    expect(await change({ idleAction: 'none' })).toMatchObject({
      endsAt,
      ...terms,
      idleAction: null,
      idleAfterSeconds: null,
    });
  });

  it('are set, shown and taken away under their generation', async () => {
    const before = (await api.admin.get<LeaseView>('/drvms/aula/lease')).expect(200);
    const terms = { forSeconds: 7_200, idleAction: 'notify', idleAfterSeconds: 60 };
    const stale = { 'if-match': `"${before.generation + 7}"` };
    (await api.admin.send('PUT', '/drvms/aula/lease', terms, stale)).expect(412);
    const set = (await api.admin.send<LeaseView>('PUT', '/drvms/aula/lease', terms)).expect(200);
    expect(set).toMatchObject({ idleAction: 'notify', idleAfterSeconds: 60, state: 'active' });
    await later(0);
    await later(200);
    expect(await events()).toContain('lease.idle');
    (await api.admin.delete('/drvms/aula/lease')).expect(204);
    (await api.admin.get('/drvms/aula/lease')).expect(404);
  });
});

describe('templates', () => {
  beforeEach(async () => {
    await addNode(api, 'node1');
    for (const name of ['fisica', 'quimica']) (await api.admin.post('/tenants', { name })).expect(201);
    const body = { cpu: 0.25, memoryMiB: 200, diskGiB: 0, lease: { forSeconds: 86_400 } };
    (await api.admin.post('/templates', { name: 'course', description: 'lab', body })).expect(201);
  });

  it('make DRVMs that say only what is other, and import a course line by line', async () => {
    const made = (
      await api.admin.post<Placed>('/templates/course/drvms', { name: 'ana', tenant: 'fisica' })
    ).expect(202);
    expect(made.drvm.nodes[0]).toMatchObject({ cpu: 0.25, memoryMiB: 200 });
    (await api.admin.get('/drvms/ana/lease')).expect(200);
    const rows = [
      { name: 'luis', tenant: 'fisica' },
      { name: 'eva', tenant: 'quimica', cpu: 0.5 },
      { name: 'tom', tenant: 'fisica' },
      { name: 'luis', tenant: 'fisica' },
      { name: 'Not A Name', tenant: 'fisica' },
    ];
    const run = async (dryRun: boolean) =>
      (await api.admin.post<{ rows: ImportRowView[] }>('/templates/course/import', { rows, dryRun })).expect(
        200,
      ).rows;
    // Three quarters are left: the third does not fit on what the first two leave, in the dry run either.
    expect((await run(true)).map(({ outcome }) => outcome)).toEqual([
      'fits',
      'fits',
      'refused',
      'refused',
      'refused',
    ]);
    expect(await db().drvm.count()).toBe(1);
    const imported = await run(false);
    expect(imported.map(({ outcome, error }) => error?.code ?? outcome)).toEqual([
      'created',
      'created',
      'InsufficientResources',
      'AlreadyExists',
      'InvalidInput',
    ]);
    expect(await db().drvm.count()).toBe(3);
  });

  const importFile = async (text: string, template = 'course', dryRun = true) => {
    const body = { file: Buffer.from(text).toString('base64'), dryRun };
    return (await api.admin.post<ImportView>(`/templates/${template}/import`, body)).expect(200);
  };

  it('import a file as a spreadsheet saves it, and refuse rows by their own line and column', async () => {
    const { rows, notices } = await importFile(
      [
        'Nombre;Departamento;CPU;Memoria;Correo',
        'ana-perez;fisica;0,5;0,25 GiB;ana@example.edu',
        '',
        'luis;fisica;;512',
        'María Núñez;fisica',
        'tom;fisica;1;1Gi;tom@example.edu;2',
        'eva;Química',
        'ana-perez;fisica',
        'leo;fisica;;1Mi',
      ].join('\r\n'),
    );
    expect(notices).toEqual(['the column "Correo" is not used']);
    expect(rows).toMatchObject([
      { line: 2, outcome: 'fits', values: { cpu: 0.5, memoryMiB: 256, leaseSeconds: 86_400 } },
      { line: 4, outcome: 'refused', column: 'Memoria', error: { message: '512 has no unit' } },
      { line: 5, column: 'Nombre', error: { hint: expect.stringContaining('Write maria-nunez.') } },
      { line: 6, values: null, error: { message: expect.stringContaining('more cells than the header') } },
      { line: 7, outcome: 'fits', values: { tenant: 'quimica', cpu: 0.25, memoryMiB: 200 } },
      { line: 8, error: { message: 'ana-perez is also named on line 2' } },
      { line: 9, outcome: 'refused', column: 'Memoria' },
    ]);
    const headless = await api.admin.post<Problem>('/templates/course/import', { file: btoa('ana,1') });
    expect(headless.expect(400).detail).toContain('no header row');
  });

  it('keep their other lease terms where a row or a creation names one', async () => {
    const kept = { keepSeconds: 90 * 86_400, idleAction: 'stop', idleAfterSeconds: 600 };
    const lease = { endsAt: new Date(Date.now() + 86_400_000).toISOString(), ...kept };
    const body = { cpu: 0.25, memoryMiB: 200, diskGiB: 0, lease };
    (await api.admin.post('/templates', { name: 'term', tenant: 'fisica', body })).expect(201);
    await importFile('name,lease\neva,30d\n', 'term', false);
    const eva = (await api.admin.get<LeaseView>('/drvms/eva/lease')).expect(200);
    expect(eva).toMatchObject(kept);
    expect(Date.parse(eva.endsAt) - Date.parse(eva.startsAt)).toBe(30 * 86_400_000);
    (await api.admin.post('/templates/term/drvms', { name: 'ana', lease: { keepSeconds: 60 } })).expect(202);
    expect((await api.admin.get('/drvms/ana/lease')).expect(200)).toMatchObject({
      ...lease,
      keepSeconds: 60,
    });
  });

  it('change only in what is mentioned, and only for those who own them', async () => {
    const own = await api.clientFor('tenant-admin', 'fisica');
    const lease = { forSeconds: 86_400, keepSeconds: 600, idleAction: 'stop' };
    const body = { cpu: 0.5, memoryMiB: 300, require: ['ssd'], lease };
    (await own.post('/templates', { name: 'term', description: 'lab', body })).expect(201);
    const endsAt = '2040-01-01T00:00:00Z';
    const change = { body: { memoryMiB: 400, require: null, lease: { endsAt } } };
    const changed = (await own.patch<TemplateView>('/templates/term', change)).expect(200);
    expect(changed).toMatchObject({ description: 'lab', generation: 2 });
    expect(changed.body).toEqual({
      cpu: 0.5,
      memoryMiB: 400,
      lease: { endsAt, keepSeconds: 600, idleAction: 'stop' },
    });

    (await own.patch('/templates/term', { description: 'lost', body: { cpu: -1 } })).expect(400);
    (await own.patch('/templates/term', { body: { cup: 1 } })).expect(400);
    (await own.patch('/templates/term', { description: 'lost' }, { 'if-match': '"1"' })).expect(412);
    expect((await own.get('/templates/term')).expect(200)).toEqual(changed);
    (await own.patch('/templates/course', { description: 'ours' })).expect(403);
    (await (await api.clientFor('tenant-admin', 'quimica')).patch('/templates/term', {})).expect(404);
    (await (await api.clientFor('member', 'fisica')).patch('/templates/term', {})).expect(403);

    (await own.patch('/templates/term', { body: { lease: null } })).expect(200);
    (await own.patch('/templates/term', { body: { lease: { keepSeconds: 60 } } })).expect(400);
  });

  it('are a department’s own or for all, and are checked when they are made', async () => {
    const own = await api.clientFor('tenant-admin', 'fisica');
    (await own.post('/templates', { name: 'course', body: { cpu: 0.5, memoryMiB: 300 } })).expect(201);
    // Who belongs to no department makes from it what that department is to have.
    (await own.post('/templates', { name: 'own', body: { cpu: 0.2, memoryMiB: 300, nodes: 1 } })).expect(201);
    const dry = { rows: [{ name: 'eva' }], dryRun: true };
    const made = await api.admin.post<{ rows: ImportRowView[] }>('/templates/own/import', dry);
    expect(made.expect(200).rows).toMatchObject([{ name: 'eva', outcome: 'fits' }]);
    (await own.delete('/templates/own')).expect(204);
    const seen = (await own.get<TemplateView>('/templates/course')).expect(200);
    expect(seen).toMatchObject({ tenant: 'fisica', body: { cpu: 0.5 } });
    const other = await api.clientFor('tenant-admin', 'quimica');
    expect((await other.get<TemplateView>('/templates/course')).expect(200).tenant).toBeNull();
    (await other.delete('/templates/course')).expect(403);
    (await other.post('/templates', { name: 'wrong', body: { cpu: -1 } })).expect(400);
    (await other.post('/templates', { name: 'wrong', body: { cup: 1 } })).expect(400);
    (await own.delete('/templates/course')).expect(204);
    expect((await own.get<TemplateView>('/templates/course')).expect(200).tenant).toBeNull();
  });
});

describe('a node that joins', () => {
  it('is on probation until its check has passed, and gets nothing when it fails', async () => {
    const cluster = new TestCluster(api);
    const sound = await cluster.node('sound');
    const rules = async (name: string) =>
      (await api.admin.get<NodeRulesView>(`/nodes/${name}/rules`)).expect(200);
    expect(await rules('sound')).toMatchObject({ probation: 'passed', found: ['arch=x64'] });
    expect((await rules('sound')).check?.items.map(({ name }) => name)).toEqual([
      'cpu',
      'memory',
      'disk',
      'clock',
    ]);
    const faulty = new AgentPeer(api.url, 'faulty');
    faulty.before = (method) => {
      if (method === 'node.check') throw new Error('the disk is gone');
    };
    await faulty.enrol(await cluster.enrolToken());
    expect((await rules('faulty')).probation).toBe('pending');
    await faulty.connect();
    await until('the check', async () => (await rules('faulty')).probation === 'failed', WITHIN_MS);
    (await api.admin.post('/tenants', { name: 'fisica' })).expect(201);
    const refused = (await create(drvm('a', 'fisica', 0.5, { nodes: ['faulty'] }))).expect(422);
    expect(refused.detail).toContain('on probation');
    faulty.before = () => undefined;
    (await api.admin.post('/nodes/faulty/check')).expect(202);
    await until('the second check', async () => (await rules('faulty')).probation === 'passed', WITHIN_MS);
    sound.disconnect();
    faulty.disconnect();
  });
});

describe('a roster', () => {
  afterEach(() => db().user.deleteMany({ where: { tenantId: { not: null } } }));

  it('adds the people of a Moodle export once, and refuses rows by their line', async () => {
    for (const name of ['fisica', 'quimica']) (await api.admin.post('/tenants', { name })).expect(201);
    const own = await api.clientFor('tenant-admin', 'fisica');
    (await api.admin.post('/users', { name: 'eva@example.edu', tenant: 'quimica', role: 'member' })).expect(
      201,
    );
    const text = [
      '\uFEFFNombre,Apellido(s),"Dirección de correo",Roles,Grupos',
      'María,Núñez,MNunez@example.edu,Estudiante,A',
      'Luis,Gómez,luis(at)example.edu,,A',
      'Mara,Núñez,mnunez@example.edu,,B',
      'Eva,Ruiz,eva@example.edu,,B',
      'Tom,Paz,tom@example.edu,supra-admin,',
    ].join('\n');
    const file = Buffer.from(text).toString('base64');
    const run = async (dryRun: boolean) =>
      (await own.post<RosterView>('/users/import', { file, dryRun })).expect(200);
    const maria = {
      name: 'mnunez@example.edu',
      displayName: 'María Núñez',
      email: 'mnunez@example.edu',
      role: 'member',
    };
    expect(await run(true)).toMatchObject({
      notices: ['the column "Grupos" is not used'],
      rows: [
        { line: 2, ...maria, outcome: 'new', password: null },
        { line: 3, outcome: 'refused', column: 'Dirección de correo' },
        { line: 4, error: { message: 'mnunez@example.edu is also on line 2' } },
        { line: 5, error: { code: 'AlreadyExists' } },
        { line: 6, outcome: 'refused', column: 'Roles' },
      ],
    });
    const [made] = (await run(false)).rows;
    expect(made?.outcome).toBe('created');
    expect((await run(false)).rows[0]).toMatchObject({ outcome: 'exists', password: null });
    expect((await own.get(`/users/${maria.name}`)).expect(200)).toMatchObject({ ...maria, tenant: 'fisica' });
    (await api.admin.post('/auth/login', { name: maria.name, password: made?.password })).expect(200);
    (await own.post('/users/import', { file, tenant: 'quimica' })).expect(404);
    (await (await api.clientFor('member', 'fisica')).post('/users/import', { file })).expect(403);
  });
});
