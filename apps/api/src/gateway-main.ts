/**
 * The gateway as a process of its own. It reads where the API and its secret are, and gets all other settings from the API.
 * SIGUSR2 frees its ports for a successor, and ends it after its last session. SIGTERM ends it at once.
 */

import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { DrvsError, MAX_FRAME_BYTES, RpcPeer } from '@drvs/contracts';
import { preventExitDeadlock } from '@drvs/drvmm-core/host';
import { Logger } from '@nestjs/common';
import { WebSocket } from 'ws';
import { websocketPipe } from './cluster/agents/websocket-pipe.js';
import { Gateway } from './gateway/gateway.js';
import { GATEWAY_CHANNEL_PATH, GATEWAY_CREDENTIAL } from './gateway/protocol.js';
import { localApiUrl, readConfig } from './platform/config/config.js';
import { SecretBox } from './platform/config/secret-box.js';
import { PinoLogger } from './platform/http/log.js';

/** A revocation right after the API's start must not wait long. */
const RECONNECT_MS = 250;
const PING_EVERY_MS = 10_000;
/** For a renewed certificate. */
const CONFIGURE_EVERY_MS = 3_600_000;

preventExitDeadlock();
const config = readConfig({ ...process.env, DATABASE_URL: 'postgresql://unused/unused' });
const apiUrl = process.env.DRVS_API_URL || localApiUrl(config);
const log = new PinoLogger(config.logLevel, 'gateway');
Logger.overrideLogger(log);
const gateway = new Gateway();

/** @returns why the channel has ended */
async function serveChannel(): Promise<string> {
  const credential = new SecretBox(await readFile(config.secretFile)).derive(GATEWAY_CREDENTIAL);
  const socket = new WebSocket(`${apiUrl.replace(/^http/, 'ws')}${GATEWAY_CHANNEL_PATH}`, {
    headers: { authorization: `Bearer ${credential.toString('hex')}` },
    handshakeTimeout: PING_EVERY_MS,
    maxPayload: MAX_FRAME_BYTES,
    perMessageDeflate: false,
  });
  await once(socket, 'open');
  const peer = new RpcPeer(websocketPipe(socket), 'the API');
  const configure = (): Promise<void> =>
    gateway.configure(peer).catch(({ message }: Error) => peer.close(message));
  let hasResponded = true;
  socket.on('pong', () => {
    hasResponded = true;
  });
  const pings = setInterval(() => {
    if (!hasResponded) return socket.terminate();
    hasResponded = false;
    socket.ping();
  }, PING_EVERY_MS);
  const renewals = setInterval(configure, CONFIGURE_EVERY_MS);
  gateway.connect(peer);
  log.pino.info(`connected to ${apiUrl}`);
  await configure();
  const reason = await new Promise<string>((resolve) => peer.onClosed(resolve));
  clearInterval(pings);
  clearInterval(renewals);
  return reason;
}

for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => process.exit(0));
process.on('SIGUSR2', () => {
  log.pino.info('the ports are free; ending after the last session');
  void gateway.finish().then(() => process.exit(0));
});

for (let reported = ''; ; await delay(RECONNECT_MS)) {
  const reason = await serveChannel().catch((error: unknown) => DrvsError.from(error).message);
  if (reason !== reported) log.pino.warn(`not connected to ${apiUrl}: ${reason}`);
  reported = reason;
}
