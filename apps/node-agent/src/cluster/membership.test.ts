import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:tls';
import { afterEach, expect, test } from '@jest/globals';
import { certificateRequest, newKey } from '../supervisor/certificate-request.js';
import { AgentWorld } from '../testing/agent-process.js';
import { until } from '../testing/api-peer.js';

let world: AgentWorld;
afterEach(() => world[Symbol.asyncDispose]());

test('an agent renews an old certificate without closing a connection, and reports what it refuses', async () => {
  world = await AgentWorld.connected();
  const { api, authority } = world;
  const authorityCertificate = authority.pem;
  const prepare = async () => (await api.call('cluster.prepare', { authorityCertificate, number: 1 })).result;
  const renew = async (ageDays: number) => {
    const request = (await prepare()).certificateRequest as string;
    const { certificate } = await authority.sign(request, { subject: 'CN=drvs:cluster:node1:1', ageDays });
    await api.call('cluster.join', { authorityCertificate, certificate, seeds: [] });
    return new X509Certificate(certificate);
  };
  const old = await renew(31);
  const [host, port] = (await prepare()).address.split(':');
  const key = newKey();
  const { certificate: cert } = await authority.sign(await certificateRequest(key, 'drvs:cluster:node2:2'));
  const open = async () => {
    const socket = connect({
      host,
      port: Number(port),
      key,
      cert,
      ca: authority.pem,
      checkServerIdentity: () => undefined,
    });
    socket.on('error', () => undefined).resume();
    await once(socket, 'secureConnect');
    return socket;
  };
  const before = await open();

  const renewed = await renew(1);
  expect(renewed.publicKey.equals(old.publicKey)).toBe(false);
  expect((await open()).getPeerCertificate().fingerprint256).toBe(renewed.fingerprint256);
  expect(await prepare()).toMatchObject({ certificateRequest: null, needsNumber: false });
  // The API's clock decides, however far behind the node's is.
  const later = { authorityCertificate, number: 1, nowMs: Date.now() + 30 * 86_400_000 };
  expect((await api.call('cluster.prepare', later)).result.certificateRequest).not.toBeNull();

  // Over the older connection: garbage for SWIM, garbage for Raft, and a length that no frame has.
  before.write(Buffer.from('0002abcd' + 'ffff00000002abcd' + 'ffffffffffff', 'hex'));
  connect({ host, port: Number(port), rejectUnauthorized: false })
    .on('error', () => undefined)
    .resume();
  const refused = () => api.heartbeats.at(-1)?.agent?.refused;
  await until('all is reported', () => Boolean(refused()?.streams && refused()?.connections));
  expect(refused()).toEqual({ connections: 1, streams: 1, frames: 2 });
}, 120_000);
