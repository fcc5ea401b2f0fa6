// Reaching a job by the node name that squeue prints, with OpenSSH's client and from other tasks.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from '@jest/globals';
import { freePort } from '../../support/ports.js';
import { attempt, begin, folder, rest, run, SLOW_MS } from '../interactive/site.js';
import { eventuallyPrints, move, outputOf, sh, submit, taskOf, untilJob, untilOutput } from './lab.js';

/** Serves the job's own /tmp, whose file `name` says which job it is. */
const serve = (name, port) =>
  `cd /tmp; echo ${name} >name; exec /usr/bin/python3 -u -m http.server ${port} --bind 127.0.0.1`;
const curl = (port) => `curl -sS http://127.0.0.1:${port}/name`;
/** The settings of site.ts would apply to the job's node too. */
const viaGateway = (program, user = 'ana') => `command ${program} -F ${user}.config -J lab@drvs`;
const jump = viaGateway('ssh');

async function startServer(user, name, port) {
  const id = await submit(user, '--mem=100 -w node1', serve(name, port));
  await untilOutput(user, id, /Serving/);
  return id;
}

export function reachTests() {
  let older: number;
  let betos: number;

  beforeAll(async () => {
    const { port, hostKey } = await rest('GET', 'ssh');
    writeFileSync(join(folder, 'all_hosts'), `* ${hostKey}\n`);
    for (const user of ['ana', 'beto'])
      writeFileSync(
        join(folder, `${user}.config`),
        `IdentityFile ${user}.key\nUserKnownHostsFile all_hosts\nBatchMode yes\nHost drvs\nHostName 127.0.0.1\nPort ${port}\n`,
      );
    older = await startServer('ana', 'older', 8123);
    betos = await startServer('beto', 'betos', 8123);
  }, SLOW_MS);

  test(
    'a jump runs commands, copies files and forwards ports in the person’s own job',
    async () => {
      const [local, back] = [await freePort(), await freePort()];
      expect(
        await attempt(`echo in | ${jump} node1 'cat - /tmp/name; pwd; echo $SLURM_JOB_ID >&2; exit 7'`),
      ).toEqual({
        code: 7,
        stdout: 'in\nolder\n/home/ana\n',
        stderr: `${older}\n`,
      });
      await run(`head -c 5000000 /dev/urandom >noise; ${viaGateway('scp')} noise node1:/tmp/
      ${jump} -L ${local}:localhost:8123 -R ${back}:127.0.0.1:${local} node1 'curl -sS localhost:${back}/noise' | cmp - noise`);
      const asBeto = `${viaGateway('ssh', 'beto')} `;
      expect(await run(`${asBeto} node1 cat /tmp/name`)).toBe('betos\n');
      expect(await attempt(`${asBeto} node2 true`)).toMatchObject({
        code: 255,
        stderr: expect.stringContaining('you have no running job on node2'),
      });
      expect((await attempt(`${asBeto} task-${(await taskOf(older)).pid} true`)).code).toBe(255);
      expect((await attempt(`${jump} -o PubkeyAuthentication=no node1 true`)).stderr).toContain(
        'Permission denied',
      );
    },
    SLOW_MS,
  );

  test(
    'a session waits for its output, and what it leaves in the background stays in the job',
    async () => {
      const leave = 'nohup sleep 987 >/dev/null 2>&1 & (sleep 1.5; echo late) &';
      expect(await run(`${jump} node1 '${leave}'; ${jump} node1 'pkill -cf "^sleep 987"'`)).toBe('late\n1\n');
    },
    SLOW_MS,
  );

  test(
    'the client’s agent signs in the login task and in a job',
    async () => {
      const sign = 'ssh-add -L >/tmp/key.pub && ssh-add -T /tmp/key.pub && echo signed';
      writeFileSync(
        join(folder, 'with-agent'),
        `ssh-add -q ana.key; ssh -F ana.config -A lab@drvs "${sign}; ssh -A node1 '${sign}'; rm /tmp/key.pub"
      ${jump} -A node1 '${sign}'; ssh -F ana.config lab@drvs 'echo "[$SSH_AUTH_SOCK]"'`,
      );
      expect(await run('ssh-agent sh -e with-agent')).toBe('signed\nsigned\nsigned\n[]\n');
    },
    SLOW_MS,
  );

  test(
    'a tunnel and a jump stay with their job when it moves and a newer one takes its place',
    async () => {
      const local = await freePort();
      const tunnel = begin(`ssh -L ${local}:node1:8123 lab@drvs 'echo open; cat'`);
      const shell = begin(`${jump} -tt node1`);
      shell.type('kept=here; echo $kept-$SLURM_JOB_ID\n');
      await Promise.all([tunnel.shows('open'), shell.shows(`here-${older}`)]);
      expect(await run(curl(local))).toBe('older\n');
      await move(await taskOf(older));
      const fetch = `printf 'GET /name HTTP/1.0\\r\\n\\r\\n' | ssh -W node1:8123 lab@drvs | tail -n 1`;
      expect(await run(fetch)).toBe('older\n');
      const newer = await startServer('ana', 'newer', 8123);
      expect(await run(`${curl(local)}; ${fetch}`)).toBe('older\nnewer\n');
      expect(await run(fetch, 'beto')).toBe('betos\n');
      expect((await attempt('ssh -W node2:8123 lab@drvs', 'beto')).stderr).toContain('open failed');
      shell.type('echo $kept-$(cat /tmp/name); sleep 999\n');
      await shell.shows('here-older');
      await Promise.all([tunnel.stop(), shell.stop()]);
      await eventuallyPrints('ana', `squeue -hs -j ${older} -o %j | grep -c ssh`, /^0\n$/);
      await sh('ana', `scancel ${newer}`);
      await sh('beto', `scancel ${betos}`);
    },
    SLOW_MS,
  );

  test(
    'ssh in a task forwards ports to and from a job',
    async () => {
      const { pid } = await taskOf(older);
      const script = `ssh -fN -L 9000:localhost:8123 task-${pid}; ${curl(9000)}
      ssh -R 9001:localhost:9000 task-${pid} '${curl(9001)}; exit 3'; echo $?
      ssh -o ExitOnForwardFailure=yes -R 8123:localhost:9000 task-${pid} echo ran; echo $?`;
      const id = await submit('ana', '--mem=100', script);
      await untilJob(id, { state: 'COMPLETED' });
      expect(await outputOf('ana', id)).toBe(
        'older\nolder\n3\nWarning: remote port forwarding failed for listen port 8123: Address already in use\n255\n',
      );
    },
    SLOW_MS,
  );

  test(
    'an allocation of salloc --no-shell outlives its task, and takes steps after a move',
    async () => {
      const id = Number(
        /^salloc: Granted job allocation (\d+)\n$/m.exec(await sh('ana', 'salloc --no-shell --mem=100'))![1],
      );
      await sh('ana', `srun --jobid ${id} sh -c 'echo kept >/tmp/name'`);
      await move(await taskOf(id));
      expect(await sh('ana', `srun --jobid ${id} cat /tmp/name; scancel ${id}`)).toBe('kept\n');
      await untilJob(id, { state: 'CANCELLED', name: 'no-shell' });
    },
    SLOW_MS,
  );
}
