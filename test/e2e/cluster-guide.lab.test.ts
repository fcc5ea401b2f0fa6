import { readFileSync } from 'node:fs';
import { readFile, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { COUNTER, expectSequence } from '../support/counter.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { eventually, ROOT } from '../support/stack.js';
import { isAsWritten, parseTaskPage } from '../support/task-page.js';
import { installDatabases, relabelledBuild } from './cluster-guide/installation.js';
import { Machines } from './cluster-guide/machines.js';

jest.setTimeout(300_000);

const NODES = ['node1', 'node2', 'node3'];

let machines: Machines;
const json = async (command: string) => JSON.parse(await machines.sh(`drvs ${command} --json`));
const versions = async () =>
  (await json('node list')).map(({ agentVersion, containerVersions }) =>
    [agentVersion, ...containerVersions].join(' '),
  );
const install = (host: string, version: string, program: string) =>
  `ssh ${host} "ln -sfn ${version} /srv/drvs/current && /srv/drvs/service ${program}"`;
const logHas = (host: string, log: string, text: string) =>
  eventually(`${log} of ${host} says "${text}"`, async () =>
    (await readFile(join(machines.folder, host, log), 'utf8')).includes(text),
  );

const page = (name: string) => parseTaskPage(readFileSync(join(ROOT, 'docs/operating', name), 'utf8'));

async function follow({ blocks }: ReturnType<typeof page>[number]): Promise<void> {
  for (const { script, output } of blocks) {
    const printed = await machines.sh(`release=0.5.0\n${script}`);
    if (output && !isAsWritten(output.text, printed)) expect(printed).toBe(output.text);
  }
}

/** Waits for a heartbeat of each node that is later than this call. */
async function untilNodesReport(): Promise<void> {
  const since = Date.now();
  await eventually('all nodes report', async () =>
    (await json('node list')).every(({ lastSeenAt }) => Date.parse(lastSeenAt) > since),
  );
}

async function startCounter(drvm: string, node: string) {
  const pid = Number(
    await machines.sh(`drvs run --detach --node ${node} ${drvm} /bin/sh -c '${COUNTER}' ${node}`),
  );
  const printed = () => machines.sh(`drvs logs ${drvm} ${pid}`);
  const advances = async () => {
    const before = await printed();
    await eventually(`the counter on ${node} advances`, async () => (await printed()).length > before.length);
  };
  await advances();
  return { drvm, node, pid, printed, advances };
}

/** Also removes the agents' control groups, which no namespace takes along. */
const stopNodes = (version: string) =>
  Promise.all(
    NODES.map((node) =>
      machines.run(`ssh ${node} 'cd /srv/drvs && ./service stop agent && set -a && . ./agent.conf &&
        node ${version}/apps/node-agent/dist/main.js stop-containers'`),
    ),
  );

async function startMachines(...versions: string[]): Promise<void> {
  machines = await Machines.start();
  for (const version of versions) {
    const build = await relabelledBuild(join(machines.folder, version), version);
    for (const host of ['head', ...NODES]) await symlink(build, join(machines.folder, host, version));
  }
  await installDatabases(machines);
}

describeAsRoot('A cluster in network namespaces', () => {
  describeWith(
    'machines',
    'redis',
    'curl',
    'jq',
  )('that is installed by the guide', () => {
    beforeAll(() => startMachines('0.5.0', '0.6.0'));
    afterAll(async () => {
      await stopNodes('0.6.0');
      await machines.stop();
    });

    test.each(page('without-packages.md').map((section) => [section.title, section]))('%s', (_, section) =>
      follow(section),
    );

    test('runs a DRVM over all nodes', async () => {
      await machines.sh(`drvs tenant create physics
        drvs drvm create lab --tenant physics --dvos mol --cpu 0.9 --memory 900Mi --disk 3Gi --nodes node1,node2,node3
        drvs run --node node3 lab /bin/sh -c 'echo hello > /home/greeting'`);
      expect(await machines.sh('drvs run --node node2 lab /bin/cat /home/greeting')).toBe('hello\n');
    });

    test('serves the portal and the API over TLS from both processes', async () => {
      await machines.sh('drvs authority --pem > authority.crt');
      for (const port of [3000, 3001])
        expect(await machines.sh(`curl -sSfL --cacert authority.crt https://10.0.0.1:${port}/`)).toContain(
          '<html',
        );
    });

    test('is upgraded by the manual, while programs on all nodes print exactly what they should', async () => {
      const counters = await Promise.all(NODES.map((node) => startCounter('lab', node)));
      const [api, nodes, ...others] = page('upgrade.md');
      expect(others).toEqual([]);
      await follow(api);
      await untilNodesReport();
      await follow(nodes);
      expect(await versions()).toEqual(['0.6.0', '0.6.0', '0.6.0']);

      await Promise.all(counters.map(({ advances }) => advances()));
      await machines.sh('touch stop && drvs cp stop lab:/home/stop');
      for (const { node, pid, printed } of counters) {
        await machines.sh(`drvs logs --follow lab ${pid}`);
        const text = await printed();
        expectSequence(text);
        expect(await machines.sh(`drvs run lab /bin/cat /home/${node}`)).toBe(text);
      }
    });

    test('an older agent refuses the data folder, and the DRVM runs on', async () => {
      const containers = () => machines.sh('ssh node2 pgrep -f "[c]ontainer.js"');
      const before = await containers();
      await machines.sh(install('node2', '0.5.0', 'agent'));
      await logHas('node2', 'agent.log', 'DRVS 0.6.0 has used the data folder');
      await machines.sh(install('node2', '0.6.0', 'agent'));
      await untilNodesReport();
      expect(await machines.sh('drvs run --node node2 lab /bin/cat /home/greeting')).toBe('hello\n');
      expect(await containers()).toBe(before);
    });
  });
});
