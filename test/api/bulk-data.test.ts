/** Both real ends of direct links, around a node that keeps one file in memory. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer, type Server } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { AGENT_LINK_METHODS, DrvsError, LINK_METHODS, withBody } from '@drvs/contracts';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { Logger } from '@nestjs/common';
import { AgentCalls } from '../../apps/api/src/cluster/agents/agent-link.js';
import { AgentLinks } from '../../apps/api/src/cluster/agents/agent-links.js';
import { PIECE_BYTES, readPieces } from '../../apps/api/src/drvms/files/file-pieces.js';
import { writePieces } from '../../apps/api/src/drvms/files/write-pieces.js';
import { BlockRoutes } from '../../apps/api/src/drvms/processes/block-routes.js';
import { uploadImage } from '../../apps/api/src/images/image-upload.js';
import { openDirectLink } from '../../apps/node-agent/src/channel/direct-link.js';
import { freePort } from '../bench/support/ports.mjs';

Logger.overrideLogger(false);

const HOST = '127.0.0.1';
const CONTENT = randomBytes(3.5 * PIECE_BYTES);
let links: AgentLinks;
let routes: BlockRoutes;
let network: Server;
let linkPort: number;
let node = null;

function serve(route, method, { offset = 0, length = 0 }, body) {
  node.routes.add(route);
  if (offset === 2 * PIECE_BYTES && node.cuts.includes(route)) {
    for (const socket of node.sockets) socket.destroy();
    throw new DrvsError('NodeUnreachable', 'cut');
  }
  if (body) node.file.set(body, offset);
  const size = node.file.length;
  const result = { size, eof: offset + length >= size, version: '1', entries: [], next: null };
  return withBody(result, node.file.subarray(offset, method === 'file.read' ? offset + length : offset));
}

const agent = new AgentCalls('id', 'node1', async (outer, request, { body }) => {
  const { method, params } = outer === 'container.call' ? request : { method: outer, params: request };
  if (!method.endsWith('.connect')) return serve('channel', method, params, body);
  if (node.refusal) throw node.refusal;
  expect(params.port).toBe(linkPort);
  const methods = method === 'node.connect' ? AGENT_LINK_METHODS : LINK_METHODS;
  const ticket = { ...params, port: network.address().port };
  return {
    result: await openDirectLink(HOST, ticket, methods, (name, sent, context) =>
      serve('link', name, sent, context.body),
    ),
  };
});

beforeEach(async () => {
  linkPort = await freePort();
  node = {
    file: Buffer.alloc(CONTENT.length),
    routes: new Set(),
    cuts: [],
    sockets: [],
  };
  network = createServer((near) => {
    const far = connect(linkPort, HOST);
    for (const socket of [near, far]) node.sockets.push(socket.on('error', () => {}));
    near.pipe(far).pipe(near);
  });
  await once(network.listen(0, HOST), 'listening');
  links = new AgentLinks(null, { handle() {} }, { host: HOST, linkPort });
  links.add(agent);
  const agents = {
    nodeOf: async () => ({ id: 'id', name: 'node1' }),
    containerCall: (id, _index, ...call) => agent.callContainer(id, ...call),
  };
  routes = new BlockRoutes(agents, links);
});

afterEach(() => {
  links.onApplicationShutdown();
  for (const socket of node.sockets) socket.destroy();
  network.close();
});

async function primary() {
  await links.direct(agent, { drvmId: 'lab' });
  const drvm = { id: 'lab' };
  return (method, params, body) => routes.call(drvm, method, params, { body });
}

/** Each returns the bytes that have arrived. */
const TRANSFERS = {
  async upload() {
    const call = await primary();
    await writePieces([CONTENT], (body, offset) => call('file.write', { offset }, body));
    return node.file;
  },
  async download() {
    node.file.set(CONTENT);
    const call = await primary();
    return buffer(await readPieces((range) => call('file.read', range), '/file'));
  },
  async folder() {
    const call = await primary();
    await call('file.writeTree', {}, CONTENT);
    await call('file.readTree', {});
    return node.file;
  },
  async image() {
    await uploadImage(await links.direct(agent), 'image', [CONTENT], null, new AbortController().signal);
    return node.file;
  },
};

async function routesOf(transfer) {
  node.routes.clear();
  expect(CONTENT.equals(await TRANSFERS[transfer]())).toBe(true);
  return [...node.routes];
}

test.each(Object.keys(TRANSFERS))('%s: takes the link to the configured port', async (transfer) => {
  expect(await routesOf(transfer)).toEqual(['link']);
});

test.each(Object.keys(TRANSFERS))('%s: takes the channel of a node without links', async (transfer) => {
  node.refusal = new DrvsError('NotFound', 'there is no call named connect');
  expect(await routesOf(transfer)).toEqual(['channel']);
});

test('data takes the channel while another program has the port', async () => {
  await using other = createServer().listen(linkPort, HOST);
  await once(other, 'listening');
  expect(await routesOf('image')).toEqual(['channel']);
});

test.each(['upload', 'download'])('%s: is completed when the link is cut', async (transfer) => {
  node.cuts = ['link'];
  expect(await routesOf(transfer)).toEqual(['link', 'channel']);
});

test.each(['upload', 'download', 'image'])('%s: fails when the node is cut off', async (transfer) => {
  node.cuts = ['link', 'channel'];
  await expect(TRANSFERS[transfer]()).rejects.toMatchObject({ code: 'NodeUnreachable' });
});
