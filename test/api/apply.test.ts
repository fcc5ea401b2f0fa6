import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { DrvmView, Page } from '@drvs/contracts';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { buildCommandLine, runCommand } from '../../apps/cli/src/testing/command-line.js';
import { startApi, type TestApi } from '../support/api.js';
import { TestCluster } from '../support/cluster.js';
import { Guests } from '../support/guests.js';
import { startPostgres, type TestPostgres } from '../support/postgres.js';

const MANUAL = readFileSync(join(import.meta.dirname, '../../docs/operating/apply.md'), 'utf8');
const FILE = /```yaml\n(.*?)```/s.exec(MANUAL)![1]!;

let postgres: TestPostgres;
let api: TestApi;
let cluster: TestCluster;
let token: string;
const guests = new Guests();

async function drvs(line: string, input?: string, as = token) {
  const { code, stdout, stderr } = await runCommand(
    line.split(' '),
    { DRVS_URL: api.url, DRVS_TOKEN: as },
    input,
  );
  return { code, stdout: stdout.toString(), stderr };
}
const apply = (file: string, flags = '', as = token) => drvs(`apply -f - ${flags}`.trim(), file, as);
const drvms = async () => (await api.admin.get<Page<DrvmView>>('/drvms')).expect(200).items;
const names = async () => (await drvms()).map(({ name }) => name);

beforeAll(async () => {
  buildCommandLine();
  postgres = await startPostgres();
  api = await startApi(await postgres.createDatabase());
  cluster = new TestCluster(api);
  token = await cluster.token('supra-admin');
  for (const name of ['node1', 'node2']) guests.attach(await cluster.node(name));
}, 120_000);

afterAll(async () => {
  guests.stop();
  cluster?.stop();
  await api?.stop();
  await postgres?.stop();
});

test("the manual's file is shown by a dry run, applied, and then no change", async () => {
  expect((await apply(FILE, '--dry-run')).stdout).toContain(
    '+ drvm fisica/aula\n    cpu: 1\n    memory: 1Gi\n',
  );
  expect(await names()).toEqual([]);
  expect(await apply(FILE)).toMatchObject({ code: 0, stdout: expect.stringContaining('6 changed') });
  expect(await drvms()).toMatchObject([
    { name: 'aula', state: 'running', nodes: [{ memoryMiB: 512 }, { memoryMiB: 512 }] },
    { name: 'demo', onDemand: true },
  ]);
  expect(await apply(FILE)).toEqual({ code: 0, stdout: 'no changes\n', stderr: '' });
}, 120_000);

test("an export applies as no change, also that of a department's administrator", async () => {
  const { id } = await cluster.database.unrestricted.tenant.findFirstOrThrow();
  for (const as of [token, await cluster.token('tenant-admin', id)]) {
    const { stdout } = await drvs('export', undefined, as);
    expect(stdout).toContain('      aula:\n        cpu: 1\n        memory: 1Gi\n');
    expect(await apply(stdout, '--prune', as)).toEqual({ code: 0, stdout: 'no changes\n', stderr: '' });
  }
}, 120_000);

test('only the values that differ change, and a refusal names its line', async () => {
  const larger = FILE.replace('cpu: 1, memory: 1Gi', 'cpu: 1, memory: 2Gi').replace('cpu: 6', 'cpu: none');
  expect((await apply(larger)).stdout).toBe(
    '~ department fisica\n    quota.cpu: 6 -> none\n~ drvm fisica/aula\n    memory: 1Gi -> 2Gi\n2 changed\n',
  );
  expect((await apply(larger.replace('onDemand: true', 'colour: red'))).stderr).toMatch(
    /standard input, line 12: template lab: .*colour/,
  );
  const fixed = await apply(FILE.replace('nodes: 2', 'nodes: 2, replicas: 2'));
  expect(fixed).toMatchObject({
    code: 1,
    stdout: '',
    stderr: expect.stringContaining('line 19: replicas of aula'),
  });
}, 120_000);

test('nothing is deleted without --prune and a confirmation, nor outside the sections of the file', async () => {
  const withoutDemo = 'version: 1\ndepartments: { fisica: { drvms: { aula: {} } } }';
  expect((await apply(withoutDemo)).stderr).toContain('not in the file are kept');
  expect(await apply(withoutDemo, '--prune')).toMatchObject({ code: 2, stdout: '' });
  expect((await apply('version: 1\ndepartments: { fisica: {} }', '--prune --yes')).stdout).toBe(
    'no changes\n',
  );
  expect((await apply('version: 1\ndepartments: {}', '--prune --yes')).stderr).toContain('has DRVMs');
  expect(await names()).toEqual(['aula', 'demo']);
  expect((await apply(withoutDemo, '--prune --yes')).stdout).toBe('- drvm fisica/demo\n1 changed\n');
  expect(await names()).toEqual(['aula']);
}, 120_000);
