// One case for each guard between two members. Each expects that guard's own message, so another refusal cannot stand in for it.
import { once } from 'node:events';
import { beforeAll, expect, jest, test } from '@jest/globals';
import { WebSocket } from 'ws';
import { attempt, rest, SLOW_MS, stack, tokens } from '../interactive/site.js';
import { eventuallyPrints, gate, refusalOf, sh, start, submit, taskOf, untilJob } from './lab.js';

jest.setTimeout(SLOW_MS);

const OWNED = 'belongs to ana';
const MANAGED = 'this needs manage access to lab; yours is use';

export function guardTests() {
  /** Of ana's work, by their placeholders in the cases. */
  const ids = {};
  const filled = (text) => text.replace(/\{(\w+)\}/g, (_, name) => ids[name]);

  beforeAll(async () => {
    const serve = 'echo secret >guarded; exec python3 -m http.server 8001 2>/dev/null';
    ids.task = (await start('ana', serve, { node: 'node1', requestKey: 'server' })).pid;
    ids.run = (await stack.list('drvms/lab/runs')).find(({ pid }) => pid === ids.task).number;
    ids.console = (await rest('POST', 'drvms/lab/consoles', {}, 'ana')).console;
    ids.job = await submit('ana', '--mem=100', gate('never'));
    await untilJob(ids.job, { state: 'RUNNING' });
    ids.jobTask = (await taskOf(ids.job)).pid;
    await eventuallyPrints('ana', filled('curl -sS task-{task}:8001/guarded'), /^secret/);
  });

  test('beto’s list has no console of ana', async () => {
    expect((await rest('GET', 'drvms/lab/consoles', undefined, 'beto')).items).toEqual([]);
  });

  test('beto’s request key does not return ana’s task', async () => {
    expect((await start('beto', 'true', { requestKey: 'server' })).pid).not.toBe(ids.task);
  });

  test('beto’s forwarded port does not lead to ana’s server', async () => {
    const fetch = "printf 'GET /guarded HTTP/1.0\\r\\n\\r\\n' | ssh -W localhost:8001 lab@drvs";
    expect((await attempt(fetch, 'ana')).stdout).toMatch(/secret\n$/);
    expect(await attempt(fetch, 'beto')).toMatchObject({
      stdout: '',
      stderr: expect.stringContaining('open failed'),
    });
  });

  test('beto’s `drvs port-forward` does not lead there either', async () => {
    async function firstMessageFor(user) {
      const url = `${stack.url.replace('http', 'ws')}/api/v1/port-forward?drvm=lab&port=8001`;
      const socket = new WebSocket(url, { headers: { authorization: `Bearer ${tokens[user]}` } });
      const [message] = await once(socket, 'message');
      socket.close();
      return JSON.parse(message);
    }
    expect(await firstMessageFor('ana')).toEqual({ connected: { pid: ids.task } });
    expect((await firstMessageFor('beto')).problem?.detail).toBe('no task listens on port 8001');
  });

  test('beto cannot read the input that ana uploads for a run', async () => {
    const path = '/home/.drvs/run/input';
    const { ok } = await fetch(`${stack.url}/api/v1/drvms/lab/files/content?path=${path}&mode=644`, {
      method: 'PUT',
      headers: { authorization: `Bearer ${tokens.ana}`, 'content-type': 'application/octet-stream' },
      body: 'secret',
    });
    expect([ok, await sh('beto', `cat ${path}`)]).toEqual([true, `cat: ${path}: Permission denied\n`]);
  });

  test.each([
    ['curl -sS -m 10 task-{task}:8001/guarded', 'curl: (7)'],
    ['tasks kill -CONT {task}', OWNED],
    ['scancel -s CONT {job}', OWNED],
    ['scontrol update JobId={job} Name=his', OWNED],
    ['srun --jobid {job} --overlap true', 'is not yours'],
    ['ssh task-{jobTask} true', 'you have no active jobs'],
  ])('beto’s `%s` is refused', async (command, reason) => {
    expect(await sh('beto', filled(command))).toContain(reason);
  });

  test.each([
    ['GET', 'files/text?path=/home/ana/guarded', undefined, 'does not permit'],
    ['GET', 'runs/{run}/output', undefined, OWNED],
    ['DELETE', 'runs/{run}/output', undefined, OWNED],
    ['GET', 'jobs/{job}/output', undefined, OWNED],
    ['POST', 'jobs/{job}/control', { action: 'cancel' }, OWNED],
    ['POST', 'processes/{task}/kill', { signal: 'CONT' }, OWNED],
    ['POST', 'processes/{task}/migrate', { to: 'node2' }, OWNED],
    ['DELETE', 'consoles/{console}', undefined, OWNED],
    ['POST', 'accounts/ana/reassign', { action: 'transfer' }, MANAGED],
    ['PUT', 'job-policy', {}, MANAGED],
  ])('beto’s %s %s is refused', async (method, path, body, reason) => {
    expect(await refusalOf('beto', method, `drvms/lab/${filled(path)}`, body)).toContain(reason);
  });
}
