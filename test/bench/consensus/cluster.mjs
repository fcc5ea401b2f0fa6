// Three replicas of a synchronization group, and a session in this process: as one of the three, or as a fourth.
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { GateMode, SyncNode, SyncSession, SyncStatus } from '@drvs/drvmm-core';
import { identityOf, startTransport } from '../support/links.mjs';
import { freePort } from '../support/ports.mjs';
import { startServer } from '../support/rounds.mjs';

/** The index of this process among the containers. A replica's id is its index plus one. */
const CALLER = 3;
/** The protocol byte of the envelope. */
const CONSENSUS_FRAMES = 2;
/** Larger frames do not go with messages between processes: they go as calls. */
const LARGEST_IPC_FRAME = 65_536;
const EMPTY = new Uint8Array(0);

async function connect(config, receive) {
  const transport = await startTransport(config, {
    ipc: (_peer, frame) => void receive(frame),
    control: (_peer, rpc) => rpc.handle('frame', (_params, { body }) => void receive(Buffer.from(body))),
  });
  const send = (to, frame) => {
    if (frame.length <= LARGEST_IPC_FRAME) transport.sendIpc(to - 1, frame);
    // Raft sends again what is lost.
    else
      transport
        .control(to - 1)
        ?.call('frame', {}, { body: frame })
        .catch(() => undefined);
  };
  return { transport, send };
}

function openReplica({ index, founders, folder, timing }, send, reply) {
  const failed = (error) => {
    throw error;
  };
  return SyncNode.open({ group: 1, id: index + 1, founders, folder, timing, send, reply, failed });
}

export async function serve(config) {
  let node = null;
  const { transport, send } = await connect(config, (frame) => node?.receive(frame));
  node = await openReplica(config, send, (client, frame) => transport.sendIpc(client, frame));
  process.on('message', (what) => {
    const { leader, term, id } = node.service.replica.raft;
    if (what === 'status') process.send({ leader, term, id });
    else node.transfer(CALLER + 1);
  });
}

export class Cluster {
  #servers = [];
  #configOf;
  #folder;
  #transport;
  #session;
  /** This process's replica. */
  #node = null;

  /** isLeader: the caller is one of the three, and leads; else a fourth. */
  static async start(authority, { isDurable, isLeader = false, timing }) {
    const cluster = new Cluster();
    const folder = isDurable ? await mkdtemp(join(tmpdir(), 'drvs-bench-consensus-')) : null;
    const ports = [];
    for (let i = 0; i <= CALLER; i++) ports.push(await freePort());
    const founders = [1, 2, isLeader ? CALLER + 1 : 3];
    cluster.#folder = folder;
    cluster.#configOf = async (index) => {
      const identity = await identityOf(authority, index);
      return { index, identity, ports, founders, timing, folder: folder && join(folder, `r${index}`) };
    };
    await cluster.#open(await cluster.#configOf(CALLER), isLeader);
    return cluster;
  }

  async #open(config, isLeader) {
    const { transport, send } = await connect(config, (frame) =>
      (frame[4] === CONSENSUS_FRAMES ? this.#node : this.#session)?.receive(frame),
    );
    this.#transport = transport;
    await Promise.all(config.founders.filter((id) => id <= CALLER).map((id) => this.restart(id - 1)));
    if (isLeader) {
      // Not within the step of the session that asked.
      const reply = (_client, frame) => void Promise.resolve(frame).then(this.#receive);
      this.#node = await openReplica(config, send, reply);
      const { raft } = this.#node.service.replica;
      while (!raft.isCaughtUpLeader) {
        this.#servers[raft.leader - 1]?.child.send('handOver');
        await sleep(100);
      }
    }
    this.#session = new SyncSession({
      client: CALLER,
      replicas: config.founders,
      leaseMs: 10_000,
      send: (to, frame) => (to === CALLER + 1 ? this.#node.receive(frame) : send(to, frame)),
    });
    await this.#session.opened();
  }

  #receive = (frame) => this.#session.receive(frame);

  get pids() {
    return this.#servers.map(({ child }) => child.pid);
  }

  async restart(index) {
    this.#servers[index] = await startServer(import.meta.url, await this.#configOf(index));
    while (!this.#transport.isUp(index)) await sleep(10);
  }

  kill(index) {
    return this.#servers[index].kill();
  }

  /** The latest term, and the index of its leader: null while there is none. */
  async status() {
    const all = [];
    for (const { child } of this.#servers) {
      child.send('status');
      all.push((await once(child, 'message'))[0]);
    }
    const term = Math.max(...all.map((one) => one.term));
    const at = all.findIndex((one) => one.leader === one.id && one.term === term);
    return { term, leader: at < 0 ? null : at };
  }

  async put(name, value) {
    expect(await this.#session.operate({ kind: 'write', name, value, lock: '', fence: 0 }));
  }

  /** @returns the sum */
  async add(name, amount) {
    return expect(await this.#session.operate({ kind: 'add', name, amount })).token;
  }

  async get(name, isLeaseEnough) {
    expect(await this.#session.ask({ kind: 'read', name }, isLeaseEnough));
  }

  async lockAndUnlock(name) {
    const acquire = {
      kind: 'acquire',
      name,
      mode: GateMode.Exclusive,
      permits: 1,
      capacity: 0,
      isTry: false,
      value: EMPTY,
    };
    const { token } = expect(await this.#session.operate(acquire), SyncStatus.Granted);
    expect(await this.#session.operate({ kind: 'release', name, token }));
  }

  async stop() {
    this.#session.close();
    await this.#node?.close();
    await this.#transport.close();
    for (const server of this.#servers) await server.kill();
    if (this.#folder) await rm(this.#folder, { recursive: true, force: true });
  }
}

function expect(result, status = SyncStatus.Done) {
  if (result.status !== status) throw new Error(`${SyncStatus[result.status]}, not ${SyncStatus[status]}`);
  return result;
}
