import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { RpcPeer } from '@drvs/contracts';
import { expect, test } from '@jest/globals';
import { EventBacklog } from './event-backlog.js';
import { EventSender } from './event-sender.js';

function connect(backlog) {
  const link = { isCut: false, received: [] };
  const pipes = [1, 0].map((other) => ({
    send: (frame) => link.isCut || queueMicrotask(() => pipes[other].onFrame(frame)),
    close() {},
  }));
  new RpcPeer(pipes[1], 'the sender').onEvent('container.event', (event) => link.received.push(event));
  return Object.assign(link, { sender: new EventSender(new RpcPeer(pipes[0], 'the receiver'), backlog) });
}

test("a program's event that was sent into a dead connection is sent again, also by the next process, and no other", async () => {
  const folder = mkdtempSync(join(tmpdir(), 'drvs-events-'));
  const openBacklog = () =>
    new EventBacklog(join(folder, 'events'), (error) => {
      throw error;
    });
  const first = connect(openBacklog());
  for (const pid of [1, 2]) first.sender.send({ kind: 'process.exited', pid });
  await nextTurn();
  first.isCut = true;
  first.sender.send({ kind: 'process.exited', pid: 3 });
  first.sender.send({ kind: 'peer.lost' });
  first.sender.peer.close();
  const second = connect(openBacklog());
  await nextTurn();
  rmSync(folder, { recursive: true });
  expect(first.received.map(({ pid }) => pid)).toEqual([1, 2]);
  expect(second.received).toEqual([{ kind: 'process.exited', pid: 3, isResent: true }]);
});
