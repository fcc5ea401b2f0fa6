// Request and reply through Debian's nats-server with its own client, over mutual TLS; the responder is another process.
import { spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort } from '../support/ports.mjs';
import { awaited, startServer } from '../support/rounds.mjs';

const nats = await import('@nats-io/transport-node').catch(() => null);

export async function serve(options) {
  const connection = await nats.connect(options);
  connection.subscribe('echo', { callback: (_error, message) => message.respond(message.data) });
  await connection.flush();
}

/** @returns null where the server or its client is not installed */
export async function startNats(authority) {
  if (nats === null || spawnSync('nats-server', ['--version']).status !== 0) return null;
  const folder = mkdtempSync(join(tmpdir(), 'drvs-bench-nats-'));
  const { key, certificate: cert } = await authority.issue('localhost', ['127.0.0.1']);
  const ca = authority.certificate;
  const files = Object.entries({ tlskey: key, tlscert: cert, tlscacert: ca }).map(([name, text]) => {
    writeFileSync(join(folder, name), text);
    return `--${name}=${join(folder, name)}`;
  });
  const port = await freePort();
  const broker = spawn('nats-server', ['-a', '127.0.0.1', '-p', `${port}`, '--tlsverify', ...files], {
    stdio: 'ignore',
  });
  process.once('exit', () => broker.kill('SIGKILL'));
  // (Without noAsyncTraces the client takes a stack trace for each request.)
  const options = {
    port,
    tls: { key, cert, ca },
    noAsyncTraces: true,
    waitOnFirstConnect: true,
    reconnectTimeWait: 200,
  };
  const responder = await startServer(import.meta.url, options);
  const connection = await nats.connect(options);
  const body = new Uint8Array(64);
  return {
    pids: [broker.pid, responder.child.pid],
    call: awaited(() => connection.request('echo', body, { timeout: 30_000 })),
    async stop() {
      await connection.close();
      await responder.kill();
      broker.kill('SIGKILL');
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
