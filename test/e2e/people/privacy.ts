import { readFileSync } from 'node:fs';
import { expect, jest, test } from '@jest/globals';
import { succeed } from '../../support/drvm-files.js';
import { supervisorPidOf } from '../../support/linux-stack.js';
import { enter } from '../interactive/applications.js';
import { attempt, rest, run, SLOW_MS, stack, tokens } from '../interactive/site.js';
import {
  cli,
  drvs,
  ended,
  eventuallyPrints,
  gate,
  move,
  open,
  printed,
  sh,
  start,
  submit,
  until,
  untilJob,
} from './lab.js';

jest.setTimeout(SLOW_MS);

const SERVE = 'exec python3 -m http.server 8000 2>/dev/null';
const statusFor = async (user, method, path, body?) =>
  (await stack.rest(method, `drvms/lab/${path}`, body, tokens[user])).status;

async function expectPrivateFiles() {
  const requests = [
    ['GET', 'files/text?path=/home/ana/token'],
    ['GET', 'files/text?path=/home/beto/link'],
    ['GET', 'files?list=true&path=/home/ana'],
    ['GET', 'files/archive?path=/home/ana'],
    ['DELETE', 'files?recursive=true&path=/home/ana'],
    ['POST', 'files/directories', { path: '/home/ana/his' }],
    ['POST', 'files/directories', { path: '/home/carlos' }],
    ['POST', 'files/rename', { from: '/home/ana/token', to: '/home/beto/token' }],
    ['POST', 'processes', { program: 'cat', stdinPath: '/home/ana/token' }],
    ['POST', 'jobs', { path: '/home/ana/token' }],
  ];
  for (const [method, path, body] of requests) {
    const response = await stack.rest(method, `drvms/lab/${path}`, body, tokens.beto);
    expect([path, response.body.detail]).toEqual([path, expect.stringMatching(/does not permit/)]);
  }
  expect(await sh('beto', 'cat link')).toBe('cat: link: Permission denied\n');
  expect((await attempt('scp lab@drvs:/home/ana/token .', 'beto')).stderr).toMatch(/denied|No such/);
  expect(await run("ssh lab@drvs 'cat token; stat -c %U token /home/beto'")).toBe('secret\nana\nbeto\n');
  expect((await cli('ana', 'cp', 'lab:/home/ana/token', '-')).stdout).toBe('secret\n');
}

async function expectPrivateTask(pid) {
  const { address } = await rest('GET', `drvms/lab/processes/${pid}`);
  const fetch = `curl -sS -m 10 http://${address ?? `task-${pid}`}:8000/token`;
  for (const node of ['node1', 'node2']) {
    await until('ana reaches her server', async () => (await sh('ana', fetch, { node })) === 'secret\n');
    expect(await sh('beto', fetch, { node })).toMatch(/^curl: \(7\)/);
  }
  expect(await printed('beto', pid)).toContain(`task ${pid} belongs to ana`);
  expect(await statusFor('beto', 'POST', `processes/${pid}/kill`, { signal: 'KILL' })).toBe(403);
  expect(await statusFor('beto', 'POST', `processes/${pid}/migrate`, { to: 'node1' })).toBe(403);
  expect((await attempt('ssh -W localhost:8000 lab@drvs', 'beto')).code).toBe(255);
  expect(
    await run("printf 'GET /token HTTP/1.0\\r\\n\\r\\n' | ssh -W localhost:8000 lab@drvs | tail -n 1"),
  ).toBe('secret\n');
}

export function privacyTests() {
  test('a home is closed on every interface, and the group’s folder is open', async () => {
    await sh('ana', 'echo secret >token; echo common >/home/shared/note');
    expect(await sh('beto', 'ln -s /home/ana/token link; cat /home/shared/note')).toBe('common\n');
    await expectPrivateFiles();
    const upload = await cli('beto', 'cp', new URL(import.meta.url).pathname, 'lab:/home/beto/copy');
    expect(upload).toMatchObject({ code: 0 });
    expect(await sh('beto', 'stat -c %U copy')).toBe('beto\n');
  });

  test('a task is closed to others, also after a move and a failover', async () => {
    const task = await start('ana', SERVE, { node: 'node1' });
    await expectPrivateTask(task.pid);
    await move(task);
    await expectPrivateTask(task.pid);
    process.kill(supervisorPidOf(stack, 'node1', (await rest('GET', 'drvms/lab')).id), 'SIGKILL');
    await until('node1 runs tasks', async () => (await sh('ana', 'echo up', { node: 'node1' })) === 'up\n');
    await expectPrivateTask(task.pid);
    await expectPrivateFiles();
    await rest('POST', `drvms/lab/processes/${task.pid}/kill`, { signal: 'KILL' }, 'ana');
  });

  test('a move keeps a private locked file, a deleted file, a socket and a colleague’s file', async () => {
    await sh('beto', 'umask 007; echo his >/home/shared/group-file');
    const program = `
import fcntl, mmap, os, socket, tempfile, time
own = os.open('locked', os.O_RDWR | os.O_CREAT, 0o600); os.write(own, b'mine'); fcntl.lockf(own, fcntl.LOCK_EX)
mapped, gone, his = mmap.mmap(own, 4), tempfile.TemporaryFile(dir='.'), open('/home/shared/group-file')
gone.write(b'gone'); gone.seek(0); open('/tmp/own', 'w').write('tmp')
server = socket.socket(socket.AF_UNIX); server.bind('socket'); server.listen()
open('ready', 'w').close()
while not os.path.exists('/home/shared/moved.open'): time.sleep(0.1)
socket.socket(socket.AF_UNIX).connect('socket')
print(mapped[:], gone.read(), his.read().strip(), open('/tmp/own').read(), os.stat('socket').st_uid == os.getuid())`;
    const task = await rest(
      'POST',
      'drvms/lab/processes',
      { program: 'python3', args: ['-c', program] },
      'ana',
    );
    await eventuallyPrints('ana', 'ls ready', /^ready/);
    await move(task);
    await open('moved');
    await ended(task.pid);
    expect(await printed('ana', task.pid)).toBe("b'mine' b'gone' his tmp True\n");
  });

  test('consoles, runs and applications are their person’s', async () => {
    const { console: number, pid } = await rest('POST', 'drvms/lab/consoles', {}, 'ana');
    expect((await cli('beto', 'console', 'lab', '--attach', String(number))).code).not.toBe(0);
    await rest('DELETE', `drvms/lab/consoles/${number}`, undefined, 'ana');
    await ended(pid);

    await sh('ana', 'cat token');
    const [last] = (await rest('GET', 'drvms/lab/runs')).items;
    expect(await statusFor('beto', 'GET', `runs/${last.number}/output`)).toBe(403);

    const server = readFileSync(new URL('../interactive/server.py', import.meta.url), 'base64');
    for (const user of ['ana', 'beto']) {
      await sh(
        user,
        `mkdir -p .local/bin; cd .local/bin; base64 -d <<<${server} >jupyter-lab; chmod +x jupyter-lab`,
      );
      const { text } = await (await enter('jupyterlab', user)).get('/', { 'x-run': 'whoami; pwd' });
      expect(JSON.parse(text).output).toBe(`${user}\n/home/${user}`);
    }
    for (const user of ['ana', 'beto'])
      await rest('DELETE', 'drvms/lab/applications/jupyterlab', undefined, user);
  });

  test('only a manager acts on the work of others, and the audit records it', async () => {
    const id = await submit('ana', '--mem=100', gate('never'));
    await untilJob(id, { state: 'RUNNING' });
    expect(await sh('beto', `scontrol requeue ${id}`)).toContain('belongs to ana');
    expect(await sh('beto', 'scancel --me; scancel -u ana 2>/dev/null; squeue -h -o "%u %t"')).toBe(
      'ana R\n',
    );

    expect(await sh('carla', `scancel ${id}`)).toBe('');
    await untilJob(id, { state: 'CANCELLED' });
    expect((await cli('carla', 'cp', 'lab:/home/ana/token', '-')).stdout).toBe('secret\n');
    await until('both are audited', async () => {
      const entries = JSON.stringify(
        (await stack.list('audit')).filter(
          ({ actor, action }) => actor === 'user/carla' && action === 'account.override',
        ),
      );
      expect(entries).toContain(`job ${id}`);
      expect(entries).toContain('/home/ana');
      return true;
    });
  });

  test('a restore keeps the owners of files, in place and as a new DRVM', async () => {
    const { result } = await succeed(stack, 'backups', { drvm: 'lab' });
    await sh('ana', 'rm token');
    await drvs(`backup restore ${result.backup} --yes`);
    await expectPrivateFiles();

    await drvs(`backup restore ${result.backup} --as twin --nodes node1 --cpu 0.5 --memory 400Mi`);
    for (const name of ['beto', 'ana']) await rest('PUT', `drvms/twin/shares/${name}`, { access: 'use' });
    expect((await cli('beto', 'run', 'twin', 'cat', 'link')).stderr).toContain('Permission denied');
    expect((await cli('ana', 'run', 'twin', 'cat', 'token')).stdout).toBe('secret\n');
    await drvs('drvm delete twin --yes');
  });
}
