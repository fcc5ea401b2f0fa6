/**
 * A lock by name that is taken in one step and is gone with the process that holds it, however that ends: a socket in
 * Linux's abstract namespace (unix(7)); elsewhere a socket file beside the data.
 */
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { createConnection, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export interface Lock {
  release(): Promise<void>;
}

/** null when another process holds it. */
export async function takeLock(purpose: string, folder: string): Promise<Lock | null> {
  const name = `drvs-${purpose}-${createHash('sha256').update(folder).digest('hex').slice(0, 32)}`;
  const path = process.platform === 'linux' ? `\0${name}` : join(tmpdir(), `${name}.sock`);
  if (process.platform !== 'linux' && !(await isAnswered(path))) rmSync(path, { force: true });
  const server = createServer((socket) => socket.destroy());
  return new Promise((resolve, reject) => {
    server.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EADDRINUSE') resolve(null);
      else reject(error);
    });
    server.listen({ path }, () => {
      server.unref();
      resolve({ release: () => new Promise((done) => server.close(() => done())) });
    });
  });
}

/**
 * Waits for a lock on a file. Unlike `takeLock`, it also excludes processes in other network namespaces.
 * @param flock the program of util-linux. The lock stays with the descriptor that it shares with this process.
 */
export async function awaitFileLock(path: string, flock: string): Promise<Lock> {
  const file = await open(path, 'a', 0o600);
  try {
    // It fails on a file system without locks, where nothing better can be had.
    await once(spawn(flock, ['0'], { stdio: [file.fd, 'ignore', 'ignore'] }), 'exit');
  } catch (error) {
    await file.close();
    throw error;
  }
  return { release: () => file.close() };
}

function isAnswered(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createConnection({ path });
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', () => resolve(false));
  });
}
