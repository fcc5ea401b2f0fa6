import { expect, test } from '@jest/globals';
import { labTest } from '../../support/lab.js';
import { ADDRESS } from './addresses.js';
import {
  background,
  DESK,
  inLab,
  json,
  machines,
  NEW,
  outcomeOf,
  SSH,
  sh,
  until,
  untilPrinted,
} from './site.js';

const GPU = 'node1/cdi:nvidia.com/gpu=0';
const submit = (options, command) => inLab(`sbatch --parsable --mem=100M ${options} --wrap "${command}"`);
const job = (id) => json(`job show lab ${id}`);
const untilJob = (id, wanted) =>
  until(
    `job ${id} is ${JSON.stringify(wanted)}`,
    async () => expect(await job(id)).toMatchObject(wanted) ?? true,
  );
const blocked = async () => (await json('events')).filter(({ kind }) => kind === 'maintenance.blocked');
const psql = (sql) => sh(`ssh head sudo -u postgres psql -At drvs <<< "${sql}"`);

export function upgradeTests() {
  test('of the API, the gateway and every node resets no connection, and waits for a job with a GPU', async () => {
    const jobs = {
      talks: await submit('-w node1 -o talks.out', `./peer.py talk ${DESK} 7000`),
      listens: await submit('-w node2 -o listens.out', `./peer.py listen ${DESK} 7001`),
    };
    const link = await until(
      'the notebook is ready',
      async () => JSON.parse(await sh('DRVS_TOKEN=$(cat ana.token) drvs app open lab jupyterlab --json')).url,
    );
    const clients = {
      types: `type_into ${SSH} lab@drvs cat`,
      uploads: `upload ${SSH} lab@drvs 'cat >received'`,
      computes: `notebook '${link}'`,
      queries: `talk ${ADDRESS} 8000`,
    };
    for (const [name, line] of Object.entries(clients)) await background(name, `./peer.py ${line}`);
    for (const name of Object.keys(clients)) await untilPrinted(name, 'running');
    await until(
      'the jobs run',
      async () => (await inLab('cat talks.out listens.out')) === 'running\nrunning',
    );

    // A task that starts beside a GPU has it mounted, and cannot move.
    await sh(`drvs drvm attach lab ${GPU}`);
    const gpuJob = await submit(
      '--gpus=1 -o gpu.out',
      'echo once; until test -e gpu-done; do sleep 0.2; done',
    );
    await untilJob(gpuJob, { state: 'RUNNING' });

    const postgres = `sudo -u postgres pg_ctl restart -m fast -D ${machines.folder}/databases/postgres -l ${machines.folder}/databases/log`;
    await sh(`ssh head '${postgres}'
      ssh head 'ln -sfn ${NEW} /srv/drvs/current && service api && cp /run/gateway.pid /run/old.pid && kill -USR2 $(cat /run/old.pid) && service gateway keep'`);
    await until(
      'the new gateway serves logins',
      async () => (await sh(`${SSH} lab@drvs echo new`)) === 'new\n',
    );
    await until(
      'the upgrade drains the nodes of the DRVM',
      async () => (await json('upgrade')).nodes.filter(({ action }) => action === 'drain').length === 2,
    );
    // It would have ended with the API.
    await background('forwarder', 'drvs port-forward lab 9000:8000');
    await untilPrinted('forwarder', 'forwarding');
    clients.forwards = 'talk 127.0.0.1 9000';
    await background('forwards', `./peer.py ${clients.forwards}`);
    await untilPrinted('forwards', 'running');
    await background(
      'upgrade',
      `drvs upgrade --apply --no-restart --drain-within 10m --run 'ssh $DRVS_NODE "ln -sfn ${NEW} /srv/drvs/current && service agent"'`,
    );
    await until('the owner is notified', async () => (await blocked()).length === 1);
    expect(await psql("SELECT body FROM mail_outbox WHERE 'ana@example.org' = ANY(recipients)")).toContain(
      'node1 is being drained until',
    );
    expect(await job(gpuJob)).toMatchObject({ state: 'RUNNING', nodes: ['node1'] });
    await inLab('touch gpu-done');
    const upgrade = await outcomeOf('upgrade');
    expect(upgrade).toEqual({ ...upgrade, code: 0 });
    expect(
      (await json('node list')).flatMap(({ agentVersion, containerVersions }) => [
        agentVersion,
        ...containerVersions,
      ]),
    ).toEqual([NEW, NEW, NEW]);

    await sh('touch stop; drvs cp stop lab:/home/stop');
    const stalls = {};
    for (const name of Object.keys(clients)) stalls[name] = await outcomeOf(name);
    for (const [name, id] of Object.entries(jobs)) {
      await until(`${name} ends`, async () => (await job(id)).endedAt);
      stalls[name] = { code: (await job(id)).exitCode, output: `${await inLab(`cat ${name}.out`)}\n` };
    }
    console.log(
      'longest stalls in seconds:',
      Object.entries(stalls)
        .map(([name, { output }]) => `${name} ${output.split('\n')[1]}`)
        .join(', '),
    );
    const unharmed = { code: 0, output: expect.stringMatching(/^running\n[\d.]+\n$/) };
    expect(stalls).toEqual(Object.fromEntries(Object.keys(stalls).map((name) => [name, unharmed])));
    await sh('drvs cp lab:/home/received received; cmp sent received');
    expect(await job(gpuJob)).toMatchObject({ state: 'COMPLETED', restarts: 0 });
    await until(
      'the old gateway ends',
      async () =>
        (await machines.run("ssh head 'grep -s ^State /proc/$(cat /run/old.pid)/status | grep -v zombie'"))
          .code !== 0,
    );
  });
}

export function drainLimitTests() {
  test('fails at its limit, or requeues the job, which runs with those submitted meanwhile when the node is back', async () => {
    await until('the GPU is back after the upgrade', () =>
      inLab('test -e /dev/nvidia0', 'node1').then(() => true),
    );
    const id = await submit(
      '--gpus=1 --open-mode=append -o again.out',
      'echo began; until test -e again-done; do sleep 0.2; done',
    );
    await untilJob(id, { state: 'RUNNING' });
    const failed = await machines.run('drvs node drain node1 --within 2s');
    expect(failed).toMatchObject({ code: 1, stderr: expect.stringContaining('node1 is not empty') });
    expect(await job(id)).toMatchObject({ state: 'RUNNING', restarts: 0 });
    await sh('drvs node drain node1 --within 2s --then requeue');
    expect((await json('node show node1')).state).toBe('drained');
    expect(await job(id)).toMatchObject({
      state: 'PENDING',
      restarts: 1,
      detail: 'requeued for the maintenance of node1',
    });
    const meanwhile = await until('the queue accepts a job for the drained GPU', () =>
      submit('--gpus=1', 'true'),
    );
    await untilJob(meanwhile, { state: 'PENDING', reason: 'ReqNodeNotAvail' });
    await expect(submit('--gpus=9', 'true')).rejects.toThrow('Requested node configuration is not available');
    await inLab('touch again-done');
    expect((await json('node restore node1')).stays).toEqual([]);
    expect((await json('drvm show lab')).nodes.map(({ node, cpu }) => `${node} ${cpu}`).sort()).toEqual([
      'node1 3',
      'node2 3',
    ]);
    for (const each of [id, meanwhile]) await untilJob(each, { state: 'COMPLETED' });
    expect(await inLab('cat again.out')).toMatch(/^began\n.*DUE TO JOB REQUEUE.*\nbegan$/);
  });

  labTest('that is scheduled keeps off its node the jobs with a GPU that would outlast it', async () => {
    const at = new Date(Date.now() + 3 * 3_600_000);
    await sh(`drvs schedule create monthly drain node1 --cron '0 ${at.getUTCHours()} * * *' --within 1h`);
    await until(
      'the nodes know of it',
      async () =>
        (await sh('cat ../node?/agent/drvms/*/spec.json | grep -c maintenanceAt')) &&
        (await psql('SELECT count(*) FROM slice WHERE applied_generation < spec_generation')) === '0\n',
    );
    const long = await submit('--gpus=1 -t 5:00:00', 'true');
    await untilJob(await submit('--gpus=1 -t 10', 'true'), { state: 'COMPLETED' });
    await untilJob(await submit('-w node1 -t 5:00:00', 'true'), { state: 'COMPLETED' });
    expect(await job(long)).toMatchObject({ state: 'PENDING', reason: 'ReqNodeNotAvail' });
    await sh('drvs schedule delete monthly');
    await untilJob(long, { state: 'COMPLETED' });
  });

  labTest('is tried out by doctor, which leaves no DRVM', async () => {
    const { findings } = JSON.parse((await machines.run('drvs doctor --move fisica --json')).stdout);
    expect(
      findings.filter(({ check }) => check === 'moves').map(({ subject, status }) => `${subject} ${status}`),
    ).toEqual(['node2 ok', 'node3 ok', 'node1 ok']);
    expect((await json('drvm list')).map(({ name }) => name)).toEqual(['lab']);
  });
}
