// ana runs a web server and PostgreSQL for her project, in which beto is too.
import { globSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, jest, test } from '@jest/globals';
import { supervisorPidOf } from '../support/linux-stack.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { enter } from './interactive/applications.js';
import { addPerson, folder, rest, SLOW_MS, setUpSite, stack } from './interactive/site.js';
import { cli, drvs, ended, eventuallyPrints, open, printed, sh, start, until } from './people/lab.js';
import { GET_PAGE, service, serviceOf } from './people/services.js';

jest.setTimeout(SLOW_MS);

const PROGRAMS = globSync('/usr/lib/postgresql/*/bin').sort().at(-1);
const PSQL = `${PROGRAMS}/psql -qAt -h db -U ana postgres`;
const logOf = async (name) => (await service('ana', `logs lab ${name}`)).stdout;

async function untilBothServe() {
  await eventuallyPrints('beto', `${GET_PAGE}; ${PSQL} -c 'select min(n) from t'`, /^hello\n1\n$/);
}

describeAsRoot('Services', () => {
  describeWith('ssh', 'curl')('in a DRVM with personal accounts', () => {
    setUpSite(
      'drvm create lab --tenant fisica --dvos linux --accounts personal --cpu 4 --memory 2Gi --nodes node1,node2',
    );
    beforeAll(async () => {
      await addPerson('carla');
      await drvs('project set lab optics --members ana,beto');
      await sh(
        'ana',
        `mkdir site; echo hello >site/page; ${PROGRAMS}/initdb -N -A trust db; echo host all all samenet trust >>db/pg_hba.conf`,
      );
      writeFileSync(
        join(folder, 'crontab'),
        '#SCRON -o ticks --open-mode=append\r\n* * * * * date +%S; which sbatch\r\n',
      );
      await cli('ana', 'crontab', 'set', 'lab', join(folder, 'crontab'));
      await service('ana', 'add lab web --port 8000 --share optics --chdir site -- python3 -m http.server');
      await service('ana', `add lab db --share optics -- ${PROGRAMS}/postgres -D db -h 0.0.0.0 -k /tmp`);
      await eventuallyPrints('beto', `${PSQL} -c 'create table t as select 1 n' && echo done`, /^done/);
    }, SLOW_MS);

    test('a stranger reaches neither', async () => {
      expect(await sh('carla', `${GET_PAGE}; ${PSQL} -c 'select 1'`)).toMatch(/^7\n.*Connection refused/s);
    });

    test.each([
      ['nothing-here', 'nothing-here: command not found'],
      ['python3 -m nothing', 'No module named nothing'],
    ])('the command %s fails its addition with the cause', async (command, cause) => {
      const { code, stderr } = await service('ana', `add lab broken --memory 50Mi -- ${command}`);
      await service('ana', 'remove lab broken');
      expect([code, stderr]).toEqual([1, expect.stringContaining(cause)]);
    });

    test('PostgreSQL recovers from a crash', async () => {
      await cli('ana', 'kill', 'lab', String((await serviceOf('db')).pid), 'KILL');
      await untilBothServe();
      expect(await logOf('db')).toContain('automatic recovery in progress');
    });

    test('a stop of the DRVM waits for their shutdown, and a start brings them back', async () => {
      const slow = 'trap "sleep 8; echo flushed; exit" TERM; sleep 3000 & wait';
      await cli('ana', 'service', 'add', 'lab', 'slow', '--memory', '20Mi', '--', 'bash', '-c', slow);
      await drvs('drvm stop lab');
      await drvs('drvm start lab');
      await untilBothServe();
      expect(await logOf('slow')).toContain('flushed');
      expect(await logOf('db')).toMatch(/database system is shut down.*exit code 0.*ready to accept/s);
      await rest('POST', 'drvms/lab/services/slow/control', { action: 'remove' }, 'ana');
    });

    test('PostgreSQL starts again when the primary fails on its node', async () => {
      const { id, nodes } = await rest('GET', 'drvms/lab');
      const { node } = nodes.find(({ isHome }) => isHome);
      const db = await serviceOf('db');
      if (db.node !== node) await drvs(`migrate lab ${db.pid} --to ${node}`);
      process.kill(supervisorPidOf(stack, node, id), 'SIGKILL');
      await untilBothServe();
      expect((await serviceOf('db')).restarts).toBe(db.restarts + 1);
      await until('it is whole', async () => (await rest('GET', 'drvms/lab')).state === 'running');
    });

    test('no request fails while each node is drained', async () => {
      const loop = (request) =>
        `n=0; until [ -e /home/shared/drained.open ]; do ${request} && n=$((n + 1)) || echo failed; sleep 0.05; done`;
      const script = `(${loop('curl -sSfo /dev/null web:8000/page')}; echo pages $n) &
        ${loop(`${PSQL} -c 'insert into t values (2)'`)}; wait; echo rows $n $(${PSQL} -c 'select count(*) - 1 from t')`;
      const { pid } = await start('beto', `exec 2>&1; ${script}`);
      const before = await Promise.all(['web', 'db'].map((name) => serviceOf(name)));
      const browser = await enter(before[0].application, 'beto');
      const statuses = [];
      let isDraining = true;
      const browsing = (async () => {
        while (isDraining) statuses.push((await browser.get('/page')).status);
      })();
      try {
        for (const node of ['node1', 'node2']) {
          await drvs(`node drain ${node}`);
          await drvs(`node restore ${node}`);
        }
      } finally {
        isDraining = false;
        await Promise.all([browsing, open('drained')]);
      }
      await ended(pid);
      const output = await printed('beto', pid);
      expect(output).toMatch(/^pages [1-9]\d*\nrows ([1-9]\d*) \1\n$/);
      expect(new Set(statuses)).toEqual(new Set([200]));
      for (const { name, pid: same } of before) expect((await serviceOf(name)).pid).toBe(same);
    });

    test('a recurring job has run more than once, with the default environment', async () => {
      await eventuallyPrints('ana', 'cat ticks', /(\d\d\n.*slurm\/sbatch\n.*){2}/s);
    });
  });
});
