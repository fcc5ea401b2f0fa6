// A process group of this process and two others. A lone sender is given its totally ordered multicast at once, which would
// measure nothing: so the others send a receipt when they are given one, and it counts when a majority was.
import { setTimeout as sleep } from 'node:timers/promises';
import { DEFAULT_GROUP_TIMING, GroupNode, GroupOrder, groupMemberId } from '@drvs/drvmm-core';
import { identityOf, startTransport } from '../support/links.mjs';
import { freePort } from '../support/ports.mjs';
import { startServer } from '../support/rounds.mjs';

const PLACES = [0, 1, 2];
const SENDER = 2;
/** The number of the multicast; every frame of the group is longer. */
const RECEIPT_BYTES = 4;

async function join(config, deliver, receipt) {
  let node = null;
  const transport = await startTransport(config, {
    ipc: (peer, frame) => void (frame.length === RECEIPT_BYTES ? receipt(peer, frame) : node?.receive(frame)),
  });
  node = new GroupNode({
    group: 1,
    id: groupMemberId(config.index, 1),
    isFounder: true,
    hasState: false,
    timing: DEFAULT_GROUP_TIMING,
    send: (to, frame) => transport.sendIpc(to, frame),
    entered() {},
    deliver,
  });
  node.contacts(PLACES);
  return { node, transport };
}

export async function serve(config) {
  const { transport } = await join(config, ({ order, data }) => {
    if (order === GroupOrder.Total) transport.sendIpc(SENDER, data.subarray(0, RECEIPT_BYTES));
  });
}

export async function startGroup(authority) {
  const ports = [];
  for (const _ of PLACES) ports.push(await freePort());
  const configOf = async (index) => ({ index, ports, identity: await identityOf(authority, index) });
  const servers = await Promise.all(
    [0, 1].map(async (at) => startServer(import.meta.url, await configOf(at))),
  );
  const waiting = [];
  let [sent, ended, givenHere, givenThere] = [0, 0, 0, 0];
  const settle = () => {
    while (ended < Math.min(givenHere, givenThere)) {
      ended++;
      waiting.shift()();
    }
  };
  const deliver = ({ order }) => {
    givenHere++;
    // A safe one is given when all have it, and needs no receipt.
    if (order === GroupOrder.Safe) givenThere = givenHere;
    settle();
  };
  const { node, transport } = await join(await configOf(SENDER), deliver, (_peer, frame) => {
    givenThere = Math.max(givenThere, frame.readUInt32LE(0));
    settle();
  });
  while (node.process.members.length < PLACES.length) await sleep(10);
  return {
    pids: servers.map(({ child }) => child.pid),
    multicast: (order) => (_lane, done) => {
      const data = Buffer.allocUnsafe(64);
      data.writeUInt32LE(++sent);
      waiting.push(done);
      node.multicast(order, data);
    },
    async stop() {
      node.close();
      await transport.close();
      for (const server of servers) await server.kill();
    },
  };
}
