// The node of a primary hangs or is cut off, and nobody fences it. It still reaches the pool, so its late writes arrive.
import { readFileSync, writeFileSync } from 'node:fs';
import { beforeAll, expect, jest, test } from '@jest/globals';
import { describeAsRoot } from '../support/requirements.js';
import { eventually } from '../support/stack.js';
import { background, json, machines, outcomeOf, SLOW_MS, SSH, setUpSite, sh } from './maintenance/site.js';

jest.setTimeout(SLOW_MS);

const WAIT_MS = 60_000;
let id: string;

const until = (what, condition) => eventually(what, condition, WAIT_MS, 500);
const login = (script) => sh(`${SSH} team@drvs '${script}'`).then((text) => text.trim());
const asAna = (command) => sh(`DRVS_TOKEN=$(cat ana.token) drvs ${command}`);
const inHome = (name) => `${machines.folder}/pool/drvms/${id}/home/ana/${name}`;
const linesOf = (name) => readFileSync(inHome(name), 'utf8').trim().split('\n');
const slices = async () => (await json('drvm show team')).nodes;
const signal = (name) => (node) =>
  sh(
    `ssh ${node} 'kill -${name} $(cat /run/agent.pid) $(jq .process.pid ${machines.folder}/${node}/agent/drvms/${id}/runtime.json)'`,
  );

const FAULTS = [
  { name: 'hang', begin: signal('STOP'), end: signal('CONT') },
  {
    name: 'partition',
    begin: (node) => sh(`ip link set ${node} nomaster`),
    end: (node) => sh(`ip link set ${node} master switch`),
  },
];

/** Leaves ana with one login task, on that node. */
async function logInOn(node) {
  const logins = async () => (await json('ps team')).filter(({ command }) => command.startsWith('login'));
  for (const { pid } of await logins()) await asAna(`kill team ${pid} KILL`);
  if ((await login('nodes -c')) !== node)
    await sh(`drvs migrate team ${(await logins()).at(-1).pid} --to ${node}`);
}

describeAsRoot('A DRVM of two slices whose primary falls silent', () => {
  setUpSite();
  beforeAll(async () => {
    await sh(`drvs node failures --mode manual; drvs drvm stop lab
      drvs drvm create team --tenant fisica --owner ana --dvos linux --accounts personal --cpu 6 --memory 2Gi --disk 2Gi --nodes node1,node2`);
    ({ id } = await json('drvm show team'));
  });

  test.each(FAULTS)(
    'serves logins and jobs during a $name, and neither loses nor repeats a job',
    async ({ name, begin, end }) => {
      const [silent, other] = (await slices()).sort((a, b) => b.isHome - a.isHome).map(({ node }) => node);
      await logInOn(silent);
      const jobs = [];
      for (const node of [silent, other]) {
        const script = `echo ${node} >>${name}.starts; until [ -e ${name}.finish ]; do sleep 0.2; done`;
        jobs.push(await login(`sbatch --parsable -w ${node} --mem 50 --wrap "${script}"`));
        await asAna(`run --detach --node ${node} team sh -c 'until [ -e ${name}.stop ]; do
        sbatch --parsable --hold -J ${name} --wrap true >>${name}.ids 2>>${name}.errors; sleep 0.2; done; echo ${node} >>${name}.stopped'`);
      }
      await until('both jobs run', async () => linesOf(`${name}.starts`).length === 2);

      await begin(silent);
      try {
        const beganMs = performance.now();
        await background(
          name,
          `timeout 90 ${SSH} team@drvs 'echo once >>${name}.logins; sbatch --quiet --wait --mem 50 --wrap true'`,
        );
        expect(await outcomeOf(name)).toEqual({
          code: 0,
          output: expect.stringContaining(`${silent}, the primary node of team, is not responding`),
        });
        console.log(
          `${name}: ssh and sbatch --wait took ${Math.round((performance.now() - beganMs) / 1_000)} s`,
        );
        expect((await slices()).find(({ node }) => node === silent)).toMatchObject({
          state: 'down',
          isHome: false,
        });
        writeFileSync(inHome(`${name}.finish`), '');
        await until(
          'only the job on the silent node is left',
          async () => (await login('squeue -h -t R,CG -o %i')) === jobs[0],
        );
      } finally {
        await end(silent);
      }

      await until('the node has rejoined', async () => (await json('drvm show team')).state === 'running');
      writeFileSync(inHome(`${name}.stop`), '');
      await until('all submissions have returned', async () => linesOf(`${name}.stopped`).length === 2);
      await until('both jobs have ended', async () => (await login(`squeue -h -n wrap`)) === '');
      expect(await login(`sacct -nXP -j ${jobs} -o state`)).toBe('COMPLETED\nCOMPLETED');
      expect(linesOf(`${name}.starts`).sort()).toEqual(['node1', 'node2']);
      expect(linesOf(`${name}.logins`)).toEqual(['once']);
      expect([...new Set(linesOf(`${name}.errors`))]).toEqual([
        expect.stringContaining("sbatch: waiting for the DRVM's primary"),
      ]);
      // After a restart, the queue comes from the pool.
      await sh('drvs drvm stop team; drvs drvm start team');
      expect((await login(`squeue -h -n ${name} -o %i`)).split('\n').sort()).toEqual(
        linesOf(`${name}.ids`).sort(),
      );
    },
  );
});
