// SliceNetwork on a site of network namespaces, with plain processes as tasks. No packet can leave the site.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hostUidOf, taskAddress } from '@drvs/contracts';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { until } from '../../apps/node-agent/src/testing/api-peer.js';
import { DNS_ADDRESS } from '../../libs/dvos/src/host/network/addresses.js';
import { program } from '../../libs/dvos/src/host/programs.js';
import { connectionObstacle } from '../../libs/dvos/src/linux/host/checkpoint/obstacles.js';
import { Host } from '../support/network-namespaces.js';
import { describeAsRoot } from '../support/requirements.js';

jest.setTimeout(120_000);

const SOURCE = new URL('../../libs/dvos/src/host/network/slice-network.ts', import.meta.url).href;
const [LEFT, RIGHT, PUBLIC, API, PRIVATE] = ['11.0.0.1', '11.0.0.2', '11.0.0.3', '11.0.0.4', '10.9.0.1'];
/** Slices 0 and 1 share a host, and slice 2 has its own. */
const PEERS = [LEFT, LEFT, RIGHT].map((host, index) => ({ index, host, port: 20_000 + index }));
const ECHO_PORT = 80;
const MIB = 1 << 20;
const WAIT_MS = 120_000;

const hosts = [];
let folder: string,
  outside: Host,
  left: Host,
  right: Host,
  slices: Awaited<ReturnType<typeof sliceIn>>[],
  tasks: Host[];

async function startHost(...args) {
  hosts.push(await Host.start(...args));
  return hosts.at(-1);
}

/** An agent in the namespace of `host`, whose resolver is the site's. */
const startAgent = (host) =>
  startHost(
    [
      ...['nsenter', `--target=${host.pid}`, '--net', 'unshare', '--mount', 'sh', '-ec'],
      ...['mount --bind "$0" /etc/resolv.conf; exec "$@"', join(folder, 'resolv.conf')],
    ],
    { loadsSources: true },
  );

const specOf = (index, more = {}) => ({
  index,
  peers: PEERS,
  number: 7,
  limits: { networkMbps: 0 },
  ...more,
});

/** Calls the methods of a SliceNetwork in an agent. */
async function sliceIn(agent, name) {
  const options = { folder: join(folder, name), forbiddenHosts: [API] };
  await agent.run(
    async (state, source, name, options) => {
      state[name] = new (await import(source)).SliceNetwork(options);
    },
    SOURCE,
    name,
    options,
  );
  return (method, ...args) =>
    agent.run((state, name, method, args) => state[name][method](...args), name, method, args);
}

async function attach(task, slice, slot, isConnected = true) {
  const { path, args, env } = await slice('hook', slot, { isConnected });
  execFileSync(path, args.slice(1), {
    env: Object.fromEntries(env.map((each) => each.split(/=(.*)/s, 2))),
    input: JSON.stringify({ ociVersion: '1.2.0', id: 'task', pid: task.pid, bundle: '/' }),
  });
}

const serveEcho = (host) =>
  host.run(({ net, once }, port) => {
    const server = net.createServer((socket) => socket.on('error', () => {}).pipe(socket));
    return once(server.listen(port), 'listening');
  }, ECHO_PORT);

async function startTask(slice, slot) {
  const task = await startHost();
  await attach(task, slice, slot);
  await serveEcho(task);
  return task;
}

const connect = (task, host, port = ECHO_PORT) =>
  task.run(
    async (state, host, port) => {
      state.socket = state.net.connect({ host, port }).on('error', () => {});
      await state.once(state.socket, 'connect');
    },
    host,
    port,
  );

/** Whether random bytes come back unchanged on the task's latest connection. */
const echoes = (task, bytes = 100) =>
  task.run(async ({ socket, once }, bytes) => {
    const sent = require('node:crypto').randomBytes(bytes);
    socket.write(sent);
    for (let offset = 0; offset < bytes;) {
      if (socket.errored) throw socket.errored;
      const chunk = socket.read();
      if (chunk === null) await once(socket, 'readable');
      else if (chunk.equals(sent.subarray(offset, offset + chunk.length))) offset += chunk.length;
      else return false;
    }
    return true;
  }, bytes);

async function reaches(task, host, bytes) {
  await connect(task, host);
  return echoes(task, bytes);
}

const resolve = (task, name) =>
  task.run(
    (_, server, name) => {
      const resolver = new (require('node:dns/promises').Resolver)({ timeout: 30_000 });
      resolver.setServers([server]);
      return resolver.resolve4(name);
    },
    DNS_ADDRESS,
    name,
  );

const counter = (host, protocol, name) => {
  const lines = readFileSync(`/proc/${host.pid}/net/snmp`, 'utf8').split('\n');
  const [names, values] = lines
    .filter((line) => line.startsWith(`${protocol}:`))
    .map((line) => line.split(' '));
  return Number(values[names.indexOf(name)]);
};

const helperOf = (slice, name) => JSON.parse(readFileSync(join(folder, slice, `${name}.json`), 'utf8')).pid;
const toAll = (method, argumentOf) =>
  Promise.all(slices.map((slice, index) => slice(method, argumentOf(index))));
const grant = (...outbound) =>
  toAll('update', (index) => specOf(index, { network: { outbound, publish: [] } }));

/** The steps of a migration. In between, an empty namespace has the address, as during a restore. */
async function move(task, slot, from, to, duringRestore) {
  await slices[from]('disconnect', slot);
  await task.ip('link delete eth0');
  const restoring = await startHost();
  await attach(restoring, slices[to], slot, false);
  await toAll('route', () => [{ slot, index: to }]);
  await slices[from]('removeTask', slot);
  await duringRestore?.();
  await attach(task, slices[to], slot, false);
  await slices[to]('connect', slot);
  await restoring.kill();
}

describeAsRoot('the private network of a linux DRVM', () => {
  let leftAgent: Host, rightAgent: Host;

  beforeAll(async () => {
    // As the API has the nodes do before it accepts a grant.
    await program('slirp4netns');
    // The site has no package mirror.
    for (const name of ['ip', 'bridge', 'tc', 'nft', 'slirp4netns']) await program(name);
    folder = mkdtempSync(join(tmpdir(), 'drvs-network-'));
    writeFileSync(join(folder, 'resolv.conf'), `nameserver ${PRIVATE}\n`);
    [outside, left, right] = [await startHost(), await startHost(), await startHost()];
    await outside.ip(
      'link set lo up',
      'link add site up type bridge',
      ...[`${PUBLIC}/24`, `${API}/24`, `${PRIVATE}/32`].map((address) => `address add ${address} dev site`),
    );
    for (const [host, address] of [
      [left, LEFT],
      [right, RIGHT],
    ]) {
      await outside.ip(`link add to${host.pid} master site up type veth peer name eth0 netns ${host.pid}`);
      await host.ip(
        'link set lo up',
        `address add ${address}/24 dev eth0`,
        'link set eth0 mtu 1280 up',
        `route add default via ${PUBLIC}`,
      );
    }
    await Promise.all([outside, left, right].map(serveEcho));
    await outside.run(({ dgram, once }, address) => {
      const server = dgram.createSocket('udp4').on('message', (query, from) => {
        const question = query.subarray(12, query.indexOf(0, 12) + 5);
        const header = [query[0], query[1], 0x81, 0x80, 0, 1, 0, 1, 0, 0, 0, 0];
        const answer = [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4, 11, 0, 0, 3];
        server.send(Buffer.from([...header, ...question, ...answer]), from.port, from.address);
      });
      return once(server.bind(53, address), 'listening');
    }, PRIVATE);
    [leftAgent, rightAgent] = await Promise.all([left, right].map(startAgent));
    slices = await Promise.all(
      [leftAgent, leftAgent, rightAgent].map((agent, i) => sliceIn(agent, `slice${i}`)),
    );
    await toAll('open', specOf);
    tasks = await Promise.all(slices.map(startTask));
  }, 600_000);

  afterAll(async () => {
    await Promise.allSettled((slices ?? []).map((slice) => slice('close')));
    await Promise.all(hosts.map((host) => host.kill()));
    rmSync(folder, { recursive: true, force: true });
  });

  test('tasks reach each other before and after their routes arrive, and the bytes are counted', async () => {
    const neighbour = await startTask(slices[0], 300);
    for (const routes of [[], tasks.map((_, slot) => ({ slot, index: slot }))]) {
      await toAll('route', () => routes);
      for (const slot of [1, 2, 300]) expect(await reaches(tasks[0], taskAddress(slot), MIB)).toBe(true);
      expect(await reaches(tasks[2], taskAddress(300), MIB)).toBe(true);
    }
    await neighbour.kill();
    const status = await slices[2]('status');
    expect(status.failure).toBeNull();
    expect(Math.min(status.sentBytes, status.receivedBytes)).toBeGreaterThan(4 * MIB);
  });

  test('a connection survives the moves of a task, and sees no reset while it is being restored', async () => {
    const mover = await startTask(slices[0], 10);
    await connect(tasks[1], taskAddress(10));
    for (const [from, to] of [
      [0, 2],
      [2, 1],
      [1, 0],
    ]) {
      let echoed: Promise<boolean>;
      await move(mover, 10, from, to, async () => {
        const before = counter(tasks[1], 'Tcp', 'RetransSegs');
        echoed = echoes(tasks[1], MIB);
        await until('a retransmission', () => counter(tasks[1], 'Tcp', 'RetransSegs') > before, WAIT_MS);
      });
      expect(await echoed).toBe(true);
    }
  });

  test('what a task sent before it ended is delivered, and later its peers get a reset', async () => {
    const task = await startTask(slices[2], 11);
    await tasks[0].run((state) => {
      const server = state.net.createServer({ pauseOnConnect: true, allowHalfOpen: true });
      state.accepted = state.once(server, 'connection');
      return state.once(server.listen(81), 'listening');
    });
    await connect(task, taskAddress(0), 81);
    // Until the kernel takes no more: the rest of these bytes waits in the sender's socket.
    const sent = await task.run(({ socket }) => {
      for (let bytes = 0; ;) {
        try {
          bytes += require('node:fs').writeSync(socket._handle.fd, Buffer.alloc(65_536));
        } catch (error) {
          if (error.code !== 'EAGAIN') throw error;
          return bytes;
        }
      }
    });
    await task.kill();
    await slices[2]('removeTask', 11);
    const received = await tasks[0].run(async ({ accepted, once }) => {
      const [socket] = await accepted;
      await once(socket.resume(), 'end');
      return socket.bytesRead;
    });
    expect(received).toBe(sent);
    await expect(connect(tasks[0], taskAddress(11))).rejects.toThrow('ECONNREFUSED');
  });

  test("the tunnel's port drops what comes from another host, or from an ordinary user of a peer", async () => {
    const send = (host, sourcePort) =>
      host.run(
        async ({ dgram, once }, sourcePort, { host, port }) => {
          const socket = dgram.createSocket('udp4');
          await once(socket.bind(sourcePort), 'listening');
          await new Promise((sent) => socket.send('not VXLAN', port, host, sent));
          socket.close();
        },
        sourcePort,
        PEERS[2],
      );
    // A chain after ours counts what was let through.
    const chain = 'chain input { type filter hook input priority 100; udp length 17 counter; }';
    await right.program('nft', [`table inet probe { ${chain}; }`]);
    const passed = async () =>
      Number(/packets (\d+)/.exec(await right.program('nft', ['list table inet probe']))[1]);
    await send(outside, 600);
    await send(left, 40_000);
    await send(left, 600);
    await until("the peer's datagram", async () => (await passed()) > 0, WAIT_MS);
    expect(await passed()).toBe(1);
    await right.program('nft', ['delete table inet probe']);
  });

  test('without a grant a task reaches no host and no resolver', async () => {
    for (const address of [PUBLIC, LEFT, PRIVATE]) {
      await expect(connect(tasks[0], address)).rejects.toThrow('EHOSTUNREACH');
    }
    await expect(resolve(tasks[0], 'example.test')).rejects.toThrow('ECONNREFUSED');
  });

  test('`internet` excludes private ranges, the nodes and the API; a range is granted in full', async () => {
    await grant('internet');
    expect(await resolve(tasks[0], 'example.test')).toEqual([PUBLIC]);
    expect(await reaches(tasks[0], PUBLIC, MIB)).toBe(true);
    for (const address of [LEFT, RIGHT, API, PRIVATE, '198.19.0.2', DNS_ADDRESS]) {
      await expect(connect(tasks[0], address)).rejects.toThrow('EHOSTUNREACH');
    }
    const status = readFileSync(`/proc/${helperOf('slice0', 'slirp')}/status`, 'utf8');
    expect(Number(/^Uid:\s+(\d+)/m.exec(status)[1])).toBe(hostUidOf({ number: 7 }, 65_533));

    await grant('010.9.0.77/16');
    expect(await reaches(tasks[0], PRIVATE)).toBe(true);
    await expect(connect(tasks[0], PUBLIC)).rejects.toThrow('EHOSTUNREACH');
    await grant('0.0.0.0/0');
    expect(await reaches(tasks[0], API)).toBe(true);
    await expect(connect(tasks[0], '198.19.0.2')).rejects.toThrow('EHOSTUNREACH');
  });

  test('an outbound connection survives moves, and is reset when the last grant is withdrawn', async () => {
    await grant('internet');
    const mover = await startTask(slices[0], 12);
    expect(await reaches(mover, taskAddress(2))).toBe(true);
    expect(await connectionObstacle(mover.pid)).toBeUndefined();
    expect(await reaches(mover, PUBLIC)).toBe(true);
    // A drain would end it with the slice where it was opened, so the agent keeps such a task there.
    expect(String(await connectionObstacle(mover.pid))).toContain(`${PUBLIC}:${ECHO_PORT}`);
    for (const [from, to] of [
      [0, 2],
      [2, 1],
      [1, 0],
    ]) {
      await move(mover, 12, from, to);
      expect(await echoes(mover, MIB)).toBe(true);
    }
    await grant();
    await expect(echoes(mover)).rejects.toThrow('ECONNRESET');
  });

  test('the rate limit shapes what leaves the slice, until it is lifted', async () => {
    const shaped = async () => {
      const namespace = { pid: helperOf('slice0', 'namespace') };
      const json = await Host.prototype.program.call(namespace, 'tc', ['-json', '-s', 'qdisc', 'show']);
      return JSON.parse(json).find(({ kind }) => kind === 'tbf');
    };
    const network = { outbound: ['internet'], publish: [] };
    await slices[0]('update', specOf(0, { network, limits: { networkMbps: 80 } }));
    for (const address of [taskAddress(2), PUBLIC]) expect(await reaches(tasks[0], address, MIB)).toBe(true);
    const { bytes, options } = await shaped();
    expect(options.rate).toBe(10_000_000);
    expect(bytes).toBeGreaterThan(2 * MIB);
    await slices[0]('update', specOf(0));
    expect(await reaches(tasks[0], taskAddress(2), MIB)).toBe(true);
    expect((await shaped()).bytes - bytes).toBeLessThan(MIB);
  });

  test('a taken UDP port is reported, and leaves nothing behind', async () => {
    await right.run(({ dgram, once }) => once(dgram.createSocket('udp4').bind(21_000), 'listening'));
    const slice = await sliceIn(rightAgent, 'unlucky');
    const peers = [{ index: 0, host: RIGHT, port: 21_000 }, PEERS[1]];
    await expect(slice('open', specOf(0, { peers }))).rejects.toThrow('Address already in use');
    await slice('close');
    expect(await right.program('nft', ['list', 'tables'])).not.toContain('21000');
  });

  test('connections outlast the agent, and the next one adopts the network and changes its peers', async () => {
    await toAll('route', () => tasks.map((_, slot) => ({ slot, index: slot })));
    await connect(tasks[2], taskAddress(0));
    await rightAgent.kill();
    expect(await echoes(tasks[2])).toBe(true);
    rightAgent = await startAgent(right);
    slices[2] = await sliceIn(rightAgent, 'slice2');
    await slices[2]('open', specOf(2));
    expect(await echoes(tasks[2])).toBe(true);

    const peers = [PEERS[0], PEERS[2], { index: 5, host: RIGHT, port: 20_005 }];
    await slices[1]('close');
    slices[1] = await sliceIn(rightAgent, 'slice5');
    await toAll('open', (position) => specOf([0, 5, 2][position], { peers }));
    await toAll('route', () => [{ slot: 1, index: 5 }]);
    await startTask(slices[1], 1);
    expect(await echoes(tasks[2])).toBe(true);
    for (const slot of [0, 2]) expect(await reaches(tasks[slot], taskAddress(1))).toBe(true);
  });

  test('nothing is left on a host after a close, or after a crash and the removal of its folder', async () => {
    const traces = async (host) =>
      [
        await host.program('nft', ['list', 'ruleset']),
        ...(await host.ip('link show')).split('\n').filter((line) => /^\d+: (?!lo|eth0)/.test(line)),
        ...readFileSync(`/proc/${host.pid}/net/udp`, 'utf8')
          .split('\n')
          .filter((line) => /:4E2[0-5] /.test(line)),
      ].join('');
    expect(await traces(right)).not.toBe('');
    await Promise.all([slices[1]('close'), slices[2]('close')]);
    expect(await traces(right)).toBe('');

    await leftAgent.kill();
    slices = [];
    rmSync(join(folder, 'slice0'), { recursive: true });
    await until('the helpers to end without their folder', async () => (await traces(left)) === '', WAIT_MS);
  });
});
