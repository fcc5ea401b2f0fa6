// IPC: sendrec to a local server against rendezvous in plain JavaScript; to a server in another process against a bare echo
// of frames over the same kind of socket, gRPC, NATS and Erlang distribution, all under mutual TLS; and how soon the death
// of that process is known.
import { EventEmitter, once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { IpcKernel, Message, OK, PM, SUSPENDED, USER_PRIVILEGES } from '@drvs/drvmm-core';
import { echoClient, frameOf } from './peers/echo-frames.mjs';
import { startErlang } from './peers/erlang.mjs';
import { grpcClient } from './peers/grpc.mjs';
import { startNats } from './peers/nats.mjs';
import { bindEchoServer, startKernel, USERS } from './support/ipc-server.mjs';
import { connectBare, identityOf } from './support/links.mjs';
import { freePort } from './support/ports.mjs';
import { compare, runParts, startServer, withServers } from './support/rounds.mjs';

const MESSAGE_BYTES = 64;
const LOCAL_CALLS = 1_000_000;
const ROUNDS = 5;
const LOST_AFTER_MS = 1_000;
const ECHO = 'bare echo';

async function local(report) {
  const kernel = new IpcKernel({ index: 0, network: { send() {} }, nowMs: () => performance.now() });
  const [user] = USERS;
  bindEchoServer(kernel);
  kernel.bind(user, 'process', {}, USER_PRIVILEGES);
  const message = new Message();
  const answer = async (request) => request;
  const server = (function* () {
    for (let request; ;) request = yield request;
  })();
  const runs = {
    ours() {
      for (let i = 0; i < LOCAL_CALLS; i++)
        if (kernel.sendrec(user, PM, message) !== OK) throw new Error('local sendrec failed');
    },
    async 'an async call'() {
      for (let i = 0; i < LOCAL_CALLS; i++) await answer(message);
    },
    'two bare generators'() {
      const caller = (function* () {
        for (let i = 0; i < LOCAL_CALLS; i++) yield message;
      })();
      for (let step = caller.next(); !step.done;) step = caller.next(server.next(step.value).value);
    },
  };
  const rates = Object.fromEntries(Object.keys(runs).map((name) => [name, []]));
  for (let round = -1; round < ROUNDS; round++) {
    for (const [name, run] of Object.entries(runs)) {
      const fromMs = performance.now();
      await run();
      if (round >= 0) rates[name].push(LOCAL_CALLS / (performance.now() - fromMs) / 1e3);
    }
  }
  const { ours, ...others } = rates;
  for (const [peer, peers] of Object.entries(others))
    report.add({ name: 'sendrec on one vCPU', unit: 'M/s', ours, peer, peers, wanted: { least: 0.4 } });
}

/** A kernel here, linked to one in another process. `options`: of both transports. */
async function startPair(authority, options = {}, hasGrpc = false) {
  const ports = [await freePort(), await freePort()];
  const [home, identity] = [await identityOf(authority, 0), await identityOf(authority, 1)];
  const server = await startServer(import.meta.resolve('./support/ipc-server.mjs'), {
    index: 0,
    identity: home,
    ports,
    options,
    hasGrpc,
  });
  const { transport, kernel } = await startKernel({ index: 1, identity, ports, options });
  while (!transport.isUp(0)) await sleep(5);
  const socket = await connectBare(identity, server.answer.echo);
  // (Its server is killed on purpose.)
  socket.on('error', () => {});
  const echo = echoClient(socket);
  const grpc = server.answer.grpcPort ? await grpcClient(server.answer.grpcPort, identity) : null;
  // Unless somebody listens, a call that fails ends the benchmark.
  const failures = new EventEmitter();
  const waiting = [];
  for (const [lane, user] of USERS.entries()) {
    const onComplete = (_self, status) => (status === OK ? waiting[lane]() : failures.emit('error', status));
    kernel.bind(user, 'process', { onComplete }, USER_PRIVILEGES);
  }
  const message = new Message();
  return {
    pids: [server.child.pid],
    failures,
    /** Each way to send a message with so many bytes more, and to get it back. */
    calls(riding) {
      const data = new Uint8Array(riding);
      const frame = frameOf(MESSAGE_BYTES + riding);
      const body = Buffer.alloc(MESSAGE_BYTES + riding);
      return {
        ours(lane, done) {
          waiting[lane] = done;
          if (kernel.sendrec(USERS[lane], PM, message, data) !== SUSPENDED) throw new Error('not remote');
        },
        [ECHO]: (_lane, done) => echo(frame, done),
        gRPC: grpc && ((_lane, done) => grpc.call(body, done)),
      };
    },
    async stop() {
      socket.destroy();
      grpc?.close();
      await transport.close();
      await server.kill();
    },
  };
}

function remote(report, authority) {
  const starts = {
    erlang: () => startErlang(authority),
    nats: () => startNats(authority),
    pair: () => startPair(authority, {}, true),
  };
  const wanted = {
    rate: { [ECHO]: 0.3, gRPC: 10, NATS: 3, Erlang: 1 },
    free: { [ECHO]: 1.3, gRPC: 0.58, NATS: 0.58 },
    pinned: { [ECHO]: 1.5, gRPC: 0.25, Erlang: 1.4 },
  };
  return withServers(starts, ({ pair, erlang, nats }, pids) => {
    const { ours, ...others } = pair.calls(0);
    return compare(report, {
      name: 'sendrec over TCP',
      ours,
      peers: { ...others, NATS: nats?.call, Erlang: erlang },
      wanted,
      pids,
    });
  });
}

function bulk(report, authority) {
  return withServers({ pair: () => startPair(authority) }, async ({ pair }, pids) => {
    for (const [kib, rate, latency] of [
      [4, 0.5, 1.3],
      [64, 0.75, 1.25],
    ]) {
      const { ours, ...peers } = pair.calls(kib * 1_024);
      const wanted = { rate: { [ECHO]: rate }, pinned: { [ECHO]: latency } };
      await compare(report, { name: `sendrec with ${kib} KiB`, ours, peers, wanted, pids });
    }
  });
}

function unix(report, authority) {
  const starts = {
    pair: () => startPair(authority, { prefersUnixSocket: true }),
    tcp: () => startPair(authority),
  };
  const OWN = 'ours over TCP';
  return withServers(starts, ({ pair, tcp }, pids) => {
    const { ours, ...others } = pair.calls(0);
    const wanted = { rate: { [ECHO]: null, [OWN]: null }, pinned: { [ECHO]: 1.5, [OWN]: 1 } };
    return compare(report, {
      name: 'sendrec over a Unix socket',
      ours,
      peers: { ...others, [OWN]: tcp.calls(0).ours },
      wanted,
      pids,
    });
  });
}

/** From a signal to the server's process until a caller has its error. */
async function detection(report, authority) {
  const times = { SIGKILL: [], SIGSTOP: [] };
  for (let round = 0; round < ROUNDS; round++) {
    for (const signal of Object.keys(times)) {
      await withServers(
        { pair: () => startPair(authority, { lostAfterMs: LOST_AFTER_MS }) },
        async ({ pair }, [pid]) => {
          const { ours } = pair.calls(0);
          const call = () => ours(0, call);
          call();
          await sleep(20);
          const fromMs = performance.now();
          process.kill(pid, signal);
          await once(pair.failures, 'error');
          times[signal].push(performance.now() - fromMs);
        },
      );
    }
  }
  report.add({
    name: "SIGKILL to the caller's error",
    unit: 'ms',
    ours: times.SIGKILL,
    wanted: { most: 100 },
  });
  report.add({
    name: "SIGSTOP to the caller's error",
    unit: 'ms',
    ours: times.SIGSTOP,
    peer: 'the timeout',
    peers: times.SIGSTOP.map(() => LOST_AFTER_MS),
    wanted: { most: 1.5 },
  });
}

await runParts({ local, remote, bulk, unix, detection });
