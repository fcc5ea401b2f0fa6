import { randomUUID } from 'node:crypto';
import { DrvsError } from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { environmentRepository } from '../../apps/api/src/environments/environment.repository.js';
import { type StartedCluster, startCluster, until } from '../support/cluster.js';
import { startSmtpServer } from '../support/smtp-server.js';

let started: StartedCluster;
const submitted = [];
const rest = (method, path, body?) => started.cluster.rest(started.admin, method, path, body);

async function mutate(field: string) {
  const response = await fetch(`${started.api.url}/graphql`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', authorization: `Bearer ${started.admin}` },
    body: JSON.stringify({ query: `mutation{result:${field}}` }),
  });
  const { data, errors } = await response.json();
  return errors?.[0].extensions.code ?? data.result;
}

beforeAll(async () => {
  started = await startCluster();
  const agent = await started.cluster.node('a');
  const inventory = { ...agent.inventory(), traits: ['dvos:linux', 'pool:a'] };
  agent.inventory = () => inventory;
  agent.containerCall = async (_, method, params) => {
    if (method === 'job.submitLike') submitted.push(params.options);
    throw new DrvsError('NotFound', `no ${method} here`);
  };
  agent.emit('inventory', inventory);
  await until('the node offers linux', () =>
    started.database.unrestricted.node.count({ where: { foundTraits: { has: 'dvos:linux' } } }),
  );
  const lab = { name: 'lab', tenant: 'physics', dvos: 'linux', cpu: 1, memoryMiB: 2048, diskGiB: 4 };
  const { operation } = await rest('POST', 'drvms', lab);
  await until(
    'lab runs',
    async () => (await rest('GET', `operations/${operation.id}`)).state === 'succeeded',
  );
}, 240_000);
afterAll(() => started?.stop());

describe('an edit with a base keeps what another has changed since', () => {
  test('in a job policy', async () => {
    await mutate('setJobPolicy(drvm:"lab",policy:{maxMinutes:90,maxCpus:2}){maxCpus}');
    const edit = 'base:{maxMinutes:60,maxCpus:2},policy:{maxMinutes:60,maxCpus:null,maxGpus:1}';
    expect(await mutate(`setJobPolicy(drvm:"lab",${edit}){maxMinutes maxCpus maxGpus}`)).toEqual({
      maxMinutes: 90,
      maxCpus: null,
      maxGpus: 1,
    });
  });

  test('in a project, whose name is then refused for a new one', async () => {
    for (const name of ['ana', 'beto'])
      await rest('POST', 'users', { name, role: 'member', tenant: 'physics' });
    const set = (args) => mutate(`setProject(drvm:"lab",project:"fit",${args}){members cpuHours}`);
    await set('isNew:true,input:{members:["ana"],cpuHours:500}');
    expect(await set('base:{members:[],cpuHours:100},input:{members:["beto"],cpuHours:100}')).toEqual({
      members: ['ana', 'beto'],
      cpuHours: 500,
    });
    expect(await set('isNew:true,input:{members:[]}')).toBe('AlreadyExists');
  });

  test('in the personal quota', async () => {
    const set = (args) => mutate(`setSelfService(tenant:"physics",${args}){personalQuota{drvms cpu}}`);
    await set('quota:{drvms:1,cpu:4}');
    expect(await set('base:{drvms:1,cpu:2},quota:{drvms:3,cpu:2}')).toEqual({
      personalQuota: { drvms: 3, cpu: 4 },
    });
  });

  test('in a setting, and is refused in one with a secret', async () => {
    const json = (value) => JSON.stringify(JSON.stringify(value));
    const edit = (key, base, value) =>
      mutate(`setSetting(key:"${key}",base:${json(base)},value:${json(value)}){value}`);
    await rest('PUT', 'settings/environments.channels', { value: ['bioconda'] });
    expect(await edit('environments.channels', [], ['nvidia'])).toEqual({ value: '["bioconda","nvidia"]' });

    await using server = await startSmtpServer();
    const smtp = { ...server.setting, user: 'drvs', password: 'secret' };
    const { value: shown } = await rest('PUT', 'settings/mail.smtp', { value: smtp });
    expect(await edit('mail.smtp', shown, { ...smtp, user: 'other' })).toHaveProperty('value');
    expect(await edit('mail.smtp', shown, smtp)).toBe('StateConflict');
  });
});

test('an element of an array is submitted again alone', async () => {
  for (const like of ['12', '12_3', '12_[4-6%2]'])
    await expect(rest('POST', 'drvms/lab/jobs', { like, options: ['--mem=1G'] })).rejects.toThrow(
      'no job.submitLike',
    );
  expect(submitted).toEqual([['--mem=1G'], ['--array=3', '--mem=1G'], ['--array=4-6%2', '--mem=1G']]);
});

test('an environment is built under a name in use only with `replace`, and keeps packages added since its base', async () => {
  const version = {
    id: randomUUID(),
    requested: ['numpy'],
    packages: [],
    variables: [],
    kernels: [],
    createdBy: 'ana',
    sizeBytes: 1,
  };
  await started.database.system((tx) =>
    environmentRepository.addVersion(
      tx,
      { tenantId: started.tenantId, name: 'stats', courseId: null },
      version,
    ),
  );
  const request = { name: 'stats', tenant: 'physics', packages: ['pandas'] };
  await expect(rest('POST', 'environments', request)).rejects.toMatchObject({
    code: 'AlreadyExists',
    field: 'name',
  });
  const { id } = await rest('POST', 'environments', { ...request, replace: true, base: [] });
  const { params } = await started.database.unrestricted.operation.findUniqueOrThrow({ where: { id } });
  expect(params.requested.map(({ spec }) => spec)).toEqual(['numpy', 'pandas']);
});
