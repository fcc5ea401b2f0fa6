// The least that a replicated write does: the caller sends a frame to two processes, and is done when the first answers.
// With disks, all three first append it to a file, with group commit. No terms, checksums, order or state machine.
import { constants, mkdtempSync, openSync, rmSync, write } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connectBare, identityOf, listenBare } from '../support/links.mjs';
import { startServer } from '../support/rounds.mjs';
import { corked, cutFrames, echoClient, frameOf } from './echo-frames.mjs';

/** @returns append(frame, done): `done(frame)` once it is durable; at once without a folder */
function openLog(folder) {
  if (folder === null) return (frame, done) => done(frame);
  const file = openSync(
    join(folder, `${process.pid}`),
    constants.O_WRONLY | constants.O_CREAT | constants.O_DSYNC,
  );
  const waiting = [];
  const flush = () => {
    const frames = waiting.map(({ frame }) => frame);
    write(file, Buffer.concat(frames), (error) => {
      if (error) throw error;
      const written = waiting.splice(0, frames.length);
      if (waiting.length > 0) process.nextTick(flush);
      for (const { frame, done } of written) done(frame);
    });
  };
  return (frame, done) => {
    if (waiting.push({ frame, done }) === 1) process.nextTick(flush);
  };
}

export function serve({ identity, folder }) {
  const append = openLog(folder);
  return listenBare(identity, (socket) => {
    const answer = corked(socket);
    socket.on('error', () => process.exit(0));
    cutFrames(socket, (frame) => append(frame, answer));
  });
}

export async function startQuorum(authority, { isDurable }) {
  const folder = isDurable ? mkdtempSync(join(tmpdir(), 'drvs-bench-quorum-')) : null;
  const identity = await identityOf(authority, 0);
  const servers = await Promise.all([0, 1].map(() => startServer(import.meta.url, { identity, folder })));
  const sockets = await Promise.all(servers.map(({ answer }) => connectBare(identity, answer)));
  const copies = [...sockets.map(echoClient), openLog(folder)];
  const frame = frameOf(64);
  return {
    pids: servers.map(({ child }) => child.pid),
    call(_lane, done) {
      let count = 0;
      const stored = () => ++count === 2 && done();
      for (const store of copies) store(frame, stored);
    },
    async stop() {
      for (const socket of sockets) socket.destroy();
      for (const server of servers) await server.kill();
      if (folder !== null) rmSync(folder, { recursive: true, force: true });
    },
  };
}
