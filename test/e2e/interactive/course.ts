import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from '@jest/globals';
import { strFromU8, unzipSync } from 'fflate';
import { eventually, words } from '../../support/stack.js';
import { begin, folder, rest, run, SLOW_MS, stack, WAIT_MS } from './site.js';

const drvs = (line) => stack.json(...words(line));
const soon = () => new Date(Date.now() + 4_000).toISOString();
const submissions = async () => (await rest('GET', 'courses/redes/assignments/tp1/submissions')).items;
const wake = (drvm) => rest('POST', `drvms/redes-${drvm}/wake`);

export function courseTests() {
  beforeAll(async () => {
    await run(`mkdir tp1; echo todo >tp1/work.py; printf 'username\\nana\\nbeto\\ncora\\n' >roster.csv`);
    await rest('PATCH', 'tenants/fisica', { quota: { cpu: 1 } });
    await drvs('template create aula --tenant fisica --cpu 1 --memory 512Mi --applications jupyterlab');
  }, SLOW_MS);

  test('is created, handed out and read without a container', async () => {
    const report = await drvs(
      `course create redes --template aula --roster ${folder}/roster.csv --no-invitations --until ${new Date(Date.now() + 86_400_000).toISOString()}`,
    );
    expect(report.atOnce).toBe(1);
    await drvs(`course hand-out redes ${folder}/tp1`);
    const { id, ...card } = (await rest('GET', 'home', undefined, 'ana')).drvms.find(
      ({ course }) => course === 'redes',
    );
    expect(card).toMatchObject({ applications: ['jupyterlab'], idle: { action: 'suspend' } });
    expect(
      (await rest('GET', `drvms/${id}/files?list=true&path=/home/tp1`, undefined, 'ana')).items,
    ).toMatchObject([{ size: 5 }]);
    const { nodes, state } = await rest('GET', `drvms/${id}`);
    const has = (name) => existsSync(join(stack.data, 'nodes', nodes[0].node, 'drvms', id, name));
    expect([state, has('pool.json'), has('container.log')]).toEqual(['stopped', true, false]);
  });

  test('starts its DRVMs in the order in which they asked for room', async () => {
    await run(
      `ssh redes-ana@drvs 'cd tp1; echo solved >work.py; p=lib/python3.12/site-packages; mkdir -p $p bin a/conda-meta a/lib/R; touch pyvenv.cfg $p/{1..1500} lib/solver.py a/conda-meta/history a/lib/R/1; mkdir $p/x.dist-info; printf %s,,\\\\n {1..1500} x.dist-info/RECORD >$p/x.dist-info/RECORD; echo {\\"files\\":[\\"lib/R/1\\"]} >a/conda-meta/r.json; ln -s /usr/bin/python3 bin/python'`,
    );
    const waiting = begin('ssh redes-beto@drvs cat tp1/work.py 2>&1', 'beto');
    await waiting.shows('at place 1 in the line');
    expect(await wake('cora')).toMatchObject({ state: 'waiting', position: 2 });
    await drvs('drvm suspend redes-ana');
    expect((await wake('cora')).state).toBe('waiting');
    await waiting.shows('todo');
  });

  test('copies each folder at its deadline, without environments, and says who changed anything', async () => {
    await drvs(`assignment create redes tp1 --due ${new Date(Date.now() + 3_600_000).toISOString()}`);
    await rest('PUT', 'courses/redes/assignments/tp1/deadline', { dueAt: soon() });
    const copied = () =>
      eventually(
        'all are copied',
        async () => (await submissions()).every(({ isPending }) => !isPending),
        WAIT_MS,
      );
    await copied();
    await run(`ssh redes-beto@drvs 'echo late >tp1/work.py'`, 'beto');
    expect((await submissions()).map(({ copy }) => copy)).toMatchObject([
      {
        outcome: 'collected',
        files: 2,
        changed: 2,
        leftOut: expect.arrayContaining(['a/lib/R/1', 'bin/python']),
      },
      { files: 1, changed: 0 },
      { files: 1, changed: 0 },
    ]);
    await rest('PUT', 'courses/redes/assignments/tp1/deadline', { user: 'beto', dueAt: soon() });
    await copied();
    await run(`ssh redes-beto@drvs 'echo later >tp1/work.py'`, 'beto');
    await drvs(`assignment collect redes tp1 -o ${folder}/tp1.zip`);
    const archive = unzipSync(readFileSync(join(folder, 'tp1.zip')));
    expect(['ana', 'beto', 'cora'].map((name) => strFromU8(archive[`redes-tp1/${name}/work.py`]))).toEqual([
      'solved\n',
      'late\n',
      'todo\n',
    ]);
  });

  test('hands new files out to a suspended DRVM, and lets its people read after the end', async () => {
    await drvs(`course hand-out redes ${folder}/roster.csv`);
    await drvs('course end redes --yes');
    expect(
      (await rest('GET', 'drvms/redes-ana/files/text?path=/home/roster.csv', undefined, 'ana')).text,
    ).toContain('cora');
  });
}
