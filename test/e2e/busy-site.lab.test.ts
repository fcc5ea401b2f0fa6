// The busy site as a university's queue. The cases run in this order, while the same jobs and sessions last.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterAll, expect, jest, test } from '@jest/globals';
import { program } from '../../libs/dvos/src/host/programs.js';
import { startLinuxStack } from '../support/linux-stack.js';
import { writeMockGpus } from '../support/mock-gpu.js';
import { Host } from '../support/moosefs.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { eventually, words } from '../support/stack.js';
import { standInHealth, standInReboot, writeFirstBootIds } from '../support/stand-in-reboot.mjs';
import { expectUnnoticedMaintenance, LICENCE_PORT } from './busy-site/maintenance.js';
import { expectSameJobsRun, expectSessions, jobs, NODES, setUpBusySite } from './busy-site/site.js';
import { foundUniversity } from './busy-site/university.js';
import { expectWeeklyClass } from './busy-site/weekly-class.js';
import { rest, run, SLOW_MS } from './interactive/site.js';
import { drvs, outputOf, until, untilJob, untilOutput } from './people/lab.js';

jest.setTimeout(SLOW_MS);

const LICENCE_SERVER = '203.0.113.2';
const SMALL_WORK = 'echo started; until [ -e ~/go ]; do sleep 1; done; echo ended';
/** The admitted departments' jobs, each with the only node that it allows. */
const small = [
  { user: 'dario', options: '-p quimica', node: 'node2', id: '' },
  { user: 'eva', options: '-C ib', node: 'node1', id: '' },
];
/** Has the mock GPUs and the nodes' stand-in commands. */
let host: string;

const ssh = (user, line) => run(`ssh lab@drvs bash <<'END'\n${line}\nEND`, user);
const sbatch = async (user, options, commands) =>
  (await ssh(user, `sbatch --parsable --open-mode=append ${options} --wrap '${commands}'`)).trim();

async function start() {
  host = mkdtempSync(`${tmpdir()}/drvs-host-`);
  writeMockGpus(host);
  const whileAway = `touch ${host}/down-$SLURMD_NODENAME; while [ -e ${host}/down-$SLURMD_NODENAME ]; do sleep 0.2; done`;
  const commands = { ...standInReboot(host, whileAway), ...standInHealth(host) };
  const stack = await startLinuxStack(2, { DRVS_SSH_PORT: '0', DRVS_CDI: host, ...commands });
  writeFirstBootIds(stack.data, NODES);
  return stack;
}

const machines = {
  untilDown: (node) => eventually(`${node} is down`, async () => existsSync(`${host}/down-${node}`), 180_000),
  async boot(node, fault) {
    if (fault) writeFileSync(`${host}/fault-${node}`, fault);
    rmSync(`${host}/down-${node}`);
  },
  repair: async (node) => rmSync(`${host}/fault-${node}`),
  licenceServer: LICENCE_SERVER,
  backupIntervalMs: 0,
};

/** In a network namespace of its own. Its link to this host goes with it. */
async function startLicenceServer() {
  const [server, ip] = [await Host.start(LICENCE_SERVER), await program('ip')];
  const link = `licence${server.pid}`;
  execFileSync(ip, words(`link add ${link} up type veth peer name eth0 netns ${server.pid}`));
  execFileSync(ip, words(`address add 203.0.113.1/30 dev ${link}`));
  await server.sh(`${ip} address add ${LICENCE_SERVER}/30 dev eth0; ${ip} link set eth0 up`);
  const echo = `net.createServer((socket) => socket.pipe(socket)).listen(${LICENCE_PORT}, () => process.send(''))`;
  await once(server.daemon(process.execPath, '-e', echo), 'message');
  return { [Symbol.asyncDispose]: () => server.stop() };
}

async function prepare() {
  await foundUniversity();
  for (const job of small) {
    job.id = await sbatch(job.user, `--mem=30 ${job.options}`, SMALL_WORK);
    await untilOutput(job.user, job.id, 'started');
  }
}

async function untilSameJobsRun() {
  await until('the saved jobs run again', () => expectSameJobsRun().then(() => true));
  for (const { id } of small) await untilJob(id, { state: 'RUNNING' });
  await expectSessions();
}

async function nodesVisitedBy(id) {
  const { nodes } = await untilJob(id, { state: 'COMPLETED', restarts: 0 });
  const { moves } = await rest('GET', `drvms/lab/jobs/${id}/report`);
  return [...new Set([...nodes, ...moves.flatMap(({ from, to }) => [from, to ?? from])])];
}

describeAsRoot('A full, busy site', () => {
  describeWith(
    'ssh',
    'busybox',
    'squashfs',
    'openmpi',
  )('of three departments on two local nodes', () => {
    setUpBusySite({ start, prepare, cpus: 10, options: { mpi: '-p long', container: '--exclude=node1' } });
    afterAll(() => rmSync(host, { recursive: true }));

    test('has the partitions and shares of the imported files', async () => {
      expect(await ssh('eva', 'sinfo -h -o "%P %N"')).toBe(
        'short* node[1-2]\nlong node[1-2]\ngpu node2\nquimica node2\n',
      );
      expect(await ssh('eva', 'sbatch -p quimica --wrap true 2>&1 || true')).toContain('Invalid account');
      const shares = (await drvs('project list lab')).map((each) => [each.name, each.shares]);
      expect(Object.fromEntries(shares)).toMatchObject({ fisica: 50, quimica: 30, biologia: 20 });
    });

    test('lets the owner of a node pass the jobs that fill it', async () => {
      const id = await sbatch('dario', '-p quimica --mem=500', 'true');
      await untilJob(id, { state: 'COMPLETED', nodes: ['node2'] });
      await untilSameJobsRun();
    });

    test('gives a weekly class its room, and warns its students before the end', async () => {
      await expectWeeklyClass();
      await untilSameJobsRun();
    });

    test('is rebooted by one command: each job starts once, no request fails and no session ends', async () => {
      await using _ = await startLicenceServer();
      await expectUnnoticedMaintenance(machines);
    });

    test('has kept each job on the nodes that it allows', async () => {
      expect(await nodesVisitedBy(jobs.container)).toEqual(['node2']);
      for (const { user, id, node } of small) {
        await ssh(user, 'touch go');
        expect(await nodesVisitedBy(id)).toEqual([node]);
        expect(await outputOf(user, id)).toBe('started\nended\n');
      }
    });

    test('still has the GPU of the imported type', async () => {
      const id = await sbatch('eva', '-p gpu --gres=gpu:a100:1 --mem=100', 'echo /dev/nvidia0*');
      await untilJob(id, { state: 'COMPLETED', nodes: ['node2'] });
      expect(await outputOf('eva', id)).toBe('/dev/nvidia0\n');
    });

    test('keeps each department’s record to itself', async () => {
      const { jobs: listed } = JSON.parse(await ssh('dario', 'sacct -a --json'));
      expect(new Set(listed.map(({ user, account }) => `${user} ${account}`))).toEqual(
        new Set(['dario quimica']),
      );
    });
  });
});
