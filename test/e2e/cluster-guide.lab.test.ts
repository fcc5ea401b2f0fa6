import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { RELEASE_BUILD_TIMEOUT_MS, releaseCheckout } from '../compatibility/release.js';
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
    const printed = await machines.sh(`release=0.2.0\n${script}`);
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

async function startMachines(builds: Record<string, string | null>): Promise<void> {
  machines = await Machines.start();
  for (const [version, given] of Object.entries(builds)) {
    const build = given ?? (await relabelledBuild(join(machines.folder, version), version));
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
    beforeAll(() => startMachines({ '0.2.0': null, '0.3.0': null }));
    afterAll(async () => {
      await stopNodes('0.3.0');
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
      expect(await versions()).toEqual(['0.3.0', '0.3.0', '0.3.0']);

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
      await machines.sh(install('node2', '0.2.0', 'agent'));
      await logHas('node2', 'agent.log', 'DRVS 0.3.0 has used the data folder');
      await machines.sh(install('node2', '0.3.0', 'agent'));
      await untilNodesReport();
      expect(await machines.sh('drvs run --node node2 lab /bin/cat /home/greeting')).toBe('hello\n');
      expect(await containers()).toBe(before);
    });
  });

  describe('with real old code', () => {
    describeWith(
      'machines',
      'redis',
      'curl',
      'jq',
      'release',
    )('that runs 0.1.0', () => {
      const data = randomBytes(200_000);
      const DRVMS = { plain: '--nodes node1,node2', replicated: '--nodes 3 --replicas 2' };
      let counter: Awaited<ReturnType<typeof startCounter>>;

      beforeAll(async () => {
        await startMachines({ '0.1.0': await releaseCheckout('0.1.0'), '0.3.0': null });
        const [script, databases] = page('without-packages.md');
        await follow(script);
        await follow(databases);
        await writeFile(join(machines.folder, 'desk/data'), data);
        // That release reads neither settings files nor TLS settings.
        await machines.sh(`
        for host in head ${NODES.join(' ')}; do
          ssh $host "sed -i '/^case/i set -a; . ./\\$1.conf; set +a' /srv/drvs/service"
        done
        ssh head 'cd /srv/drvs && touch server.conf && cat > api.conf' <<END
DATABASE_URL=postgresql://drvs:change-me@127.0.0.1/drvs
HOST=0.0.0.0
DRVS_DATA=/srv/drvs/server
DRVS_BOOTSTRAP_FILE=/srv/drvs/bootstrap.json
END
        ${install('head', '0.1.0', 'api 3000')}
        drvs login http://10.0.0.1:3000 --token $(ssh head jq -r .token /srv/drvs/bootstrap.json)
        for n in 1 2 3; do
          ssh node$n 'cat > /srv/drvs/agent.conf' <<END
DRVS_API_URL=http://10.0.0.1:3000
DRVS_ENROL_TOKEN=$(drvs node enroll-token --json | jq -r .token)
DRVS_HOST=10.0.0.1$n
DRVS_DATA=/srv/drvs/agent
END
          ${install('node$n', '0.1.0', 'agent')}
        done
        drvs tenant create physics`);
        await eventually(
          'the nodes have joined',
          async () =>
            (await json('node list')).filter(({ probation }) => probation === 'passed').length === 3,
        );
        for (const [name, nodes] of Object.entries(DRVMS)) {
          await machines.sh(`drvs drvm create ${name} --tenant physics --dvos mol --cpu 0.6 --memory 750Mi --disk 3Gi ${nodes}
          node ${machines.folder}/head/0.1.0/apps/cli/dist/main.js cp data ${name}:/home/data`);
        }
        counter = await startCounter('plain', 'node2');
        await machines.sh(install('head', '0.3.0', 'api 3000'));
        await untilNodesReport();
      }, RELEASE_BUILD_TIMEOUT_MS);
      afterAll(async () => {
        await stopNodes('0.3.0');
        await machines.stop();
      });

      test('the plan names the DRVMs that need a restart, and nothing happens without a decision', async () => {
        const plan = await json('upgrade');
        expect(plan.nodes.map(({ action }) => action)).toEqual(['in-place', 'in-place', 'in-place']);
        const reason = 'containers of 0.1.0 cannot hand their programs to 0.3.0';
        expect(plan.restarts).toMatchObject(Object.keys(DRVMS).map((drvm) => ({ drvm, reason })));
        expect(await machines.run('drvs upgrade --apply')).toMatchObject({
          code: 1,
          stderr: expect.stringContaining(
            'only a restart, which ends their programs, can upgrade plain, replicated',
          ),
        });
        expect((await machines.run('drvs drvm suspend plain')).stderr).toMatch(
          /agent of node\d is too old for this/,
        );
      });

      test('an upgrade that is killed and then fails is resumed, and the program runs on', async () => {
        const upgrade = (atNode2: string) =>
          machines.run(`exec drvs upgrade --apply --no-restart --run '[ $DRVS_NODE != node2 ] || ${atNode2}
          ${install('$DRVS_NODE', '0.3.0', 'agent')}'`);
        expect((await upgrade('{ kill -9 $PPID; exit; }')).code).toBe(null);
        expect((await upgrade('exit 7')).stderr).toContain(
          'the work on node2 failed: the command ended with 7',
        );
        expect(await versions()).toEqual(['0.3.0 0.1.0', '0.1.0', '0.1.0']);
        expect(await upgrade('true')).toMatchObject({ code: 0 });
        expect(await versions()).toEqual(['0.3.0 0.1.0', '0.3.0 0.1.0', '0.3.0 0.1.0']);
        await counter.advances();
        expect(
          (await machines.run(`drvs run plain ${ROOT}/libs/dvos/dist/guest/hello.wasm`)).stderr,
        ).toContain('plain still runs DRVS 0.1.0');
      });

      test('the confirmed restart replaces all containers, and the files are whole', async () => {
        const printed = await counter.printed();
        await machines.sh('drvs upgrade --apply --restart');
        expect(await versions()).toEqual(['0.3.0', '0.3.0', '0.3.0']);
        const kept = await machines.sh('drvs run plain /bin/cat /home/node2');
        expectSequence(kept);
        expect(kept.length).toBeGreaterThanOrEqual(printed.length);
        for (const name of Object.keys(DRVMS))
          await machines.sh(`drvs cp ${name}:/home/data copy && cmp data copy`);
      });

      test('its API refuses the newer database, and its agent is refused on the newer data folder', async () => {
        const older = await machines.run(
          `ssh head 'cd /srv/drvs && set -a && . ./api.conf && PORT=3001 node 0.1.0/apps/api/dist/main.js' 2>&1`,
        );
        expect(older).toMatchObject({
          code: 1,
          stdout: expect.stringContaining('which this version does not know'),
        });
        await machines.sh(install('node2', '0.1.0', 'agent'));
        await eventually('the agent is refused', async () =>
          (await machines.sh('drvs events --json')).includes(
            'cannot read the data that 0.3.0 has written there',
          ),
        );
        await machines.sh('drvs cp plain:/home/data copy && cmp data copy');
      });
    });
  });
});
