import { fileURLToPath } from 'node:url';
import { afterEach, beforeAll, expect, jest, test } from '@jest/globals';
import { labTest } from '../../support/lab.js';
import { enter } from '../interactive/applications.js';
import { rest, run, SLOW_MS, stack } from '../interactive/site.js';
import { cli, drvs, gate, move, open, sh, submit, taskOf, until, untilJob } from './lab.js';

jest.setTimeout(SLOW_MS);

const ask = (name, job?, user = 'ana') => rest('POST', `drvms/lab/applications/${name}`, { job }, user);
const stop = (name, user = 'ana') => rest('DELETE', `drvms/lab/applications/${name}`, undefined, user);
const instanceOf = async (name, user = 'ana') =>
  (await rest('GET', 'drvms/lab/applications', undefined, user)).items.find((each) => each.name === name);
const add = (name, command, ...more) =>
  stack.json('app', 'add', name, '--port', '61888', '--command', command, ...more);
const shell = async (app, line) => JSON.parse((await app.get('/', { 'x-run': line })).text).output;
const reload = (app) => app.get('/', { 'sec-fetch-mode': 'navigate', 'sec-fetch-dest': 'document' });

async function refusalOf(name, job) {
  for (;;) {
    const outcome = await ask(name, job).catch((error) => error);
    if (outcome instanceof Error) return outcome.message;
    expect(outcome.state).not.toBe('ready');
  }
}

export function applicationJobTests() {
  beforeAll(async () => {
    const server = fileURLToPath(new URL('../interactive/server.py', import.meta.url));
    await run(
      `ssh lab@drvs 'mkdir -p .local/bin; cd .local/bin; cat >jupyter-lab; chmod +x jupyter-lab; ln -s jupyter-lab board' <${server}`,
    );
  }, SLOW_MS);
  afterEach(async () => {
    await stop('jupyterlab');
    await rest('DELETE', 'settings/site.applications');
  }, SLOW_MS);

  test('waits for its turn, runs within its request, moves, and ends with its job', async () => {
    const blocker = await submit('beto', '-N 2 --exclusive --mem=50', gate('application'));
    await untilJob(blocker, { state: 'RUNNING' });
    const request = { cpus: 1, memoryMiB: 120, minutes: 30 };
    const { job: id } = await until('it waits', async () => {
      const progress = await ask('jupyterlab', request);
      return progress.reason === 'Resources' && progress.state === 'waiting' && progress;
    });
    expect(await instanceOf('jupyterlab')).toMatchObject({ state: 'queued', job: id });
    expect(await instanceOf('jupyterlab', 'beto')).toMatchObject({ state: 'stopped', job: null });
    await open('application');
    const app = await enter('jupyterlab');
    await untilJob(id, { state: 'RUNNING', user: 'ana', memoryMiB: 120, timeLimitSeconds: 1_800 });
    expect(await shell(app, `python3 -c "x = b'x' * 200_000_000" 2>&-; echo $?`)).toMatch(/137$/);
    expect(await refusalOf('jupyterlab', { ...request, cpus: 2 })).toContain('with other resources');

    await move(await taskOf(Number(id)));
    expect(await shell(app, 'whoami')).toBe('ana');
    await sh('ana', `scancel ${id}`);
    await untilJob(id, { state: 'CANCELLED' });
    expect(await reload(app)).toMatchObject({
      status: 404,
      text: expect.stringContaining(`its job ${id} (CANCELLED)`),
    });
    expect(await instanceOf('jupyterlab')).toMatchObject({ state: 'stopped' });
  });

  test('is refused at once what the queue would refuse', async () => {
    expect(await refusalOf('jupyterlab', { gpus: 1, memoryMiB: 100 })).toContain('and 0 GPUs');
    expect(await refusalOf('jupyterlab', { memoryMiB: 100_000 })).toContain('This DRVM offers jobs');
    expect(await refusalOf('8050', {})).toContain('a port cannot be started as a job');
    expect(await instanceOf('jupyterlab')).toMatchObject({ state: 'stopped' });
  });

  test('that the site has added serves only its person, also after its removal', async () => {
    expect(
      (await cli('carla', 'app', 'add', 'board', '--port', '6006', '--command', 'true')).stderr,
    ).toContain('NotAllowed');
    await add('board', 'exec board', '--title', '<b>Board</b>');
    const app = await enter('board');
    expect(await shell(app, 'whoami')).toBe('ana');
    await expect(ask('61888', undefined, 'beto')).rejects.toThrow('nothing accepts');
    expect((await cli('beto', 'app', 'open', 'lab', 'board')).stderr).toContain('the DRVM lacks its program');

    await drvs('app remove board');
    expect(await instanceOf('board')).toEqual({
      name: 'board',
      title: '<b>Board</b>',
      state: 'running',
      job: null,
      isOutdated: false,
    });
    expect((await reload(await enter('board'))).status).toBe(200);
    await stop('board');
    await expect(ask('board')).rejects.toThrow('there is no application board');
  });

  labTest('that never listens gives its room back', async () => {
    await add('deaf', 'sleep 3000', '--start-within', '1s');
    expect((await cli('ana', 'app', 'open', 'lab', 'deaf', '--memory', '50Mi')).stderr).toContain(
      'has not accepted a connection in 1 s',
    );
    const [{ id }] = await stack.list('drvms/lab/jobs');
    await untilJob(id, { state: 'CANCELLED', detail: 'it did not listen on port 61888 within 1 s' });
  });

  labTest('ends at its time limit, and says so', async () => {
    await until('it is ready', async () => (await ask('jupyterlab', { memoryMiB: 100, minutes: 1 })).url);
    const app = await enter('jupyterlab');
    await untilJob((await instanceOf('jupyterlab')).job, { state: 'TIMEOUT' });
    expect((await reload(app)).text).toContain('reached its time limit');
  });
}
