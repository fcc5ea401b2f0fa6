// Simulated agents: each is a real WebSocket of the agents' channel and sends a heartbeat every second.
import { createHash, randomBytes } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { AGENT_VERSION_HEADER, RpcPeer } from '@drvs/contracts';
import { WebSocket } from 'ws';
import { VERSION } from './cluster-rows.mjs';
import { source } from './source.mjs';

const { websocketPipe } = await source('apps/api/src/cluster/agents/websocket-pipe.ts');

const CONNECT_AT_ONCE = 20;
const QUIET_MS = 3_000;
const SETTLE_WITHIN_MS = 120_000;

/** Nodes that connect change the state of every DRVM. That work is no part of a running cluster's load. */
async function untilSettled(client) {
  for (const until = Date.now() + SETTLE_WITHIN_MS; Date.now() < until; await delay(500)) {
    const { rowCount } = await client.query(
      `SELECT FROM drvm WHERE state <> 'running'
       UNION ALL SELECT FROM slice WHERE container_state <> 'running'
       UNION ALL SELECT FROM event WHERE at > now() - $1 * interval '1 ms'`,
      [QUIET_MS],
    );
    if (rowCount === 0) return;
  }
  throw new Error('the simulated cluster does not settle');
}

/**
 * @param {[nodeId: string, drvmIds: string[]][]} nodes with the DRVMs whose containers each reports
 * @returns a function that stops the heartbeats
 */
export async function startAgents(apiUrl, client, nodes) {
  const beats = [];
  const { rows } = await client.query('SELECT id, inventory FROM node');
  const inventories = new Map(rows.map(({ id, inventory }) => [id, inventory]));
  const connect = async ([id, drvmIds]) => {
    const credential = randomBytes(16).toString('hex');
    const hash = createHash('sha256').update(credential).digest('hex');
    await client.query('UPDATE node SET credential_hash = $2, last_seen_at = now() WHERE id = $1', [
      id,
      hash,
    ]);
    const socket = new WebSocket(`${apiUrl.replace('http', 'ws')}/agent/v1/channel`, {
      headers: { authorization: `Bearer ${credential}`, [AGENT_VERSION_HEADER]: VERSION },
    });
    await new Promise((resolve, reject) => {
      socket.once('open', resolve);
      socket.once('error', reject);
    });
    socket.on('error', () => undefined);
    let cpuMs = 0;
    const container = (drvmId) => ({
      drvmId,
      generation: 1,
      state: 'running',
      detail: '',
      osPid: 1,
      cpuMs,
      residentBytes: 100 << 20,
      guestMemoryBytes: 0,
      processes: 3,
      restarts: 0,
      isolation: 'cpu: fuel-only',
    });
    const peer = new RpcPeer(websocketPipe(socket), 'the API');
    peer.handle('drvm.list', async () => drvmIds.map(container));
    peer.emit('inventory', inventories.get(id));
    const beat = () => {
      cpuMs += Math.floor(Math.random() * 200);
      peer.emit('heartbeat', {
        at: new Date().toISOString(),
        used: { cpuMilli: Math.floor(Math.random() * 16_000), memoryMiB: 512, diskGiB: 1, networkMbps: 0 },
        load1: 0.1,
        containers: drvmIds.map(container),
      });
    };
    // Not all in the same instant.
    setTimeout(() => beats.push(setInterval(beat, 1_000)), Math.random() * 1_000);
  };
  let next = 0;
  await Promise.all(
    Array.from({ length: CONNECT_AT_ONCE }, async () => {
      for (let nth = next++; nth < nodes.length; nth = next++) await connect(nodes[nth]);
    }),
  );
  await untilSettled(client);
  return () => {
    for (const timer of beats) clearInterval(timer);
  };
}
