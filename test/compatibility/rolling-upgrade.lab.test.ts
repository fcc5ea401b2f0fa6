import { on } from 'node:events';
import { beforeAll, expect, jest, test } from '@jest/globals';
import { WebSocket } from 'ws';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { eventually, ROOT, untilRunning } from '../support/stack.js';
import { Member } from './member.js';
import { LATEST_RELEASE } from './release.js';
import { NODES } from './release-stack.js';
import { StoredSite } from './stored-site.js';

jest.setTimeout(300_000);

const { version } = (await import(`${ROOT}/package.json`, { with: { type: 'json' } })).default;
const AGENT_PID = `${ROOT}/drvs status --data data --json | jq '.parts[] | select(.name == env.DRVS_NODE) | .pid'`;

describeAsRoot('A cluster', () => {
  describeWith(
    'release',
    'cc',
    'debian-sources',
    'jq',
  )(`that runs ${LATEST_RELEASE}`, () => {
    const site = new StoredSite(LATEST_RELEASE);
    const { drvs } = site;
    const counters = [];
    const people = ['ana', 'beto'].map((name) => new Member(site, name));
    const jobs = [];
    const versions = async () =>
      (await site.stack.list('nodes')).map((node) =>
        [node.agentVersion, ...node.containerVersions].join(' '),
      );

    beforeAll(async () => {
      await drvs('tenant allow physics linux');
      const size = '--tenant physics --cpu 3 --memory 1500Mi --disk 3Gi --nodes 3';
      await drvs(`drvm create native --dvos linux ${size}`);
      await drvs(`drvm create lab --replicas 2 ${size}`);
      await site.untilReplicated('lab');
      for (const node of NODES) counters.push(await site.startCounter('native', node, { node }));
      counters.push(
        await site.startCounter('native', 'locking', {
          node: 'node2',
          before: 'exec 6> /home/lock; flock 6; ',
        }),
        await site.startCounter('native', 'checkpointed', { node: 'node1', checkpointEverySeconds: 10 }),
        await site.startCounter('lab', 'ordinary', { node: 'node1' }),
        await site.startCounter('lab', 'replicated', { node: 'node2', replicate: true }),
      );
      await site.untilBackedUp('lab', counters.at(-1).pid);
      await drvs(`drvm create personal --dvos linux --accounts personal ${size}`);
      for (const person of people) {
        jobs.push(await person.submit('personal', 'id -un; until [ -e stop ]; do sleep 1; done; id -un'));
        await person.untilPrinted(jobs.at(-1));
      }

      await site.upgradeApi();
      await untilRunning(site.stack, 'native', 'lab');
    });

    test('works under the new API, which plans to drain each node', async () => {
      expect(await versions()).toEqual(NODES.map(() => LATEST_RELEASE));
      for (const drvm of ['native', 'lab']) expect(await site.shell(drvm, 'echo hello')).toBe('hello\n');
      expect(await drvs('upgrade --allow-unprotected')).toMatchObject({
        version,
        nodes: NODES.map(() => ({ action: 'drain' })),
        restarts: [],
      });
    });

    test('forwards a port into its containers', async () => {
      const { stack } = site;
      const server =
        '$| = 1; $s = IO::Socket::INET->new(LocalPort => 80, Listen => 1); print "ready"; $c = $s->accept; print $c "served"; <$c>';
      const request = { program: '/usr/bin/perl', args: ['-MIO::Socket::INET', '-e', server] };
      const { pid } = (await stack.rest('POST', 'drvms/native/processes', request)).body;
      await eventually('it listens', () => stack.printed('native', pid));
      const socket = new WebSocket(
        `${stack.url.replace('http', 'ws')}/api/v1/port-forward?drvm=native&port=80`,
        {
          headers: { authorization: `Bearer ${stack.token}` },
        },
      );
      socket.on('message', (_data, isBinary) => isBinary && socket.close());
      const messages = await Array.fromAsync(on(socket, 'message', { close: ['close'] }));
      expect(messages.slice(0, 2).map(([data]) => String(data))).toEqual([
        `{"connected":{"pid":${pid}}}`,
        'served',
      ]);
      expect((await stack.rest('GET', `drvms/native/processes/${pid}/wait`)).body.exitCode).toBe(0);
    });

    test('is upgraded node by node, while `linux` tasks and replicated processes print exactly what they should', async () => {
      await site.stack.json('upgrade', '--apply', '--allow-unprotected', '--run', `kill $(${AGENT_PID})`);
      expect(await versions()).toEqual(NODES.map(() => version));
      await site.untilReplicated('lab');
      await site.untilBackedUp('lab', counters.at(-1).pid);
      expect(await site.shell('native', 'flock -n /home/lock true || echo held')).toBe('held\n');
      await site.finishCounters(counters);
      for (const [index, person] of people.entries()) {
        await person.run('personal', 'touch stop');
        expect(await person.finish(jobs[index])).toBe(`${person.name}\n`.repeat(2));
      }
    });
  });
});
