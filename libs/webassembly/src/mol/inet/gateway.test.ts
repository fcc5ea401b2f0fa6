import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { EACCES, EAGAIN, ECONNREFUSED, ENOENT, type Endpoint, EPIPE, OK, SendGate } from '@drvs/drvmm-core';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { LOOPBACK } from '../../sockets/addresses.js';
import { noNetwork } from '../../sockets/no-network.js';
import { NOWHERE, type StreamEnd } from '../../sockets/stream-end.js';
import { Streams } from '../../sockets/streams.js';
import { Gateway } from './gateway.js';
import { OutboundRules } from './outbound-rules.js';

const PROCESS = 100 as Endpoint;

let streams: Streams;
let gateway: Gateway;
let server: Server;
let port: number;
let called: { end: StreamEnd; to: number }[];
/** Who waits for anything to happen. */
let wake: () => void;

beforeEach(async () => {
  called = [];
  wake = () => {};
  streams = new Streams({
    index: 0,
    post: () => {},
    isUp: () => false,
    isBehind: () => false,
    arrived: () => {},
    wake: () => wake(),
    soon: (work) => queueMicrotask(work),
  });
  gateway = new Gateway({
    index: 0,
    streams,
    guard: (work) => work(),
    gate: new SendGate({ nowMs: () => 0, wakeIn: () => {} }),
    listenOn: '127.0.0.1',
    forbidden: [],
    countReceived: () => {},
    called: (end, _from, _port, to) => {
      called.push({ end, to });
      wake();
    },
    wake: () => wake(),
  });
  // Says in capitals what it hears, and that it has heard the end.
  server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.on('data', (data) => socket.write(data.toString().toUpperCase()));
    socket.on('end', () => socket.end('!'));
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  ({ port } = server.address() as AddressInfo);
});

afterEach(() => {
  gateway.close();
  server.close();
});

/** What comes at the end until `isDone`. */
async function hear(end: StreamEnd, isDone: (text: string) => boolean): Promise<string> {
  let text = '';
  for (;;) {
    const piece = end.peek(1000);
    if (typeof piece !== 'number') {
      text += Buffer.from(piece).toString();
      end.consume(piece.length);
      streams.say(end);
      continue;
    }
    if (piece !== EAGAIN || isDone(text)) return piece < 0 && piece !== EAGAIN ? String(piece) : text;
    streams.await(end, PROCESS);
    await new Promise<void>((resolve) => {
      wake = resolve;
    });
  }
}

const dial = async (address = LOOPBACK, to = port): Promise<StreamEnd> => {
  const end = streams.open(1, 0, NOWHERE, false, false)!;
  await gateway.dial(1, address, to);
  return end;
};

describe('the way out of a DRVM', () => {
  it('is closed unless it was granted', async () => {
    expect((await dial()).failure).toBe(EACCES);
    expect(gateway.lookUp('localhost', PROCESS)).toBe(ENOENT);
  });

  it('leads to hosts that were granted, with both directions ending by themselves', async () => {
    gateway.setGrants({ outbound: ['127.0.0.0/8'], publish: [] });
    const end = await dial();
    await hear(end, () => end.isEstablished);
    end.write(Buffer.from('hello'));
    end.shutDown(false, true);
    streams.say(end);
    expect(await hear(end, () => false)).toBe('HELLO!');
    expect(end.failure).toBe(OK);
  });

  it('is reset for the host, too, when INET restarts', async () => {
    gateway.setGrants({ outbound: ['127.0.0.1/32'], publish: [] });
    const accepted = once(server, 'connection');
    const end = await dial();
    await hear(end, () => end.isEstablished);
    const [socket] = await accepted;
    gateway.renew(noNetwork().ends, (work) => work());
    expect(await once(socket, 'error')).toMatchObject([{ code: 'ECONNRESET' }]);
  });

  it('reports that nobody listens there', async () => {
    gateway.setGrants({ outbound: ['127.0.0.1/32'], publish: [] });
    server.close();
    const end = await dial();
    expect(await hear(end, () => false)).toBe(String(ECONNREFUSED));
  });

  it('does not take private addresses, nor those of the cluster, for the Internet', () => {
    const rules = new OutboundRules(['internet', '10.1.0.0/16']);
    const ofCluster = new Set(['93.184.216.34']);
    const reached = [
      '8.8.8.8',
      '10.1.2.3',
      '10.2.0.1',
      '127.0.0.1',
      '169.254.169.254',
      '192.168.1.1',
      '93.184.216.34',
    ];
    expect(reached.filter((address) => rules.allows(address, ofCluster))).toEqual(['8.8.8.8', '10.1.2.3']);
  });
});

/** Somebody outside, connected to the port as soon as it is published. */
async function call(): Promise<Socket> {
  server.close();
  await once(server, 'close');
  gateway.setGrants({ outbound: [], publish: [{ port, to: 80 }] });
  for (;;) {
    const caller = connect(port, '127.0.0.1');
    const isThere = await Promise.race([
      once(caller, 'connect').then(() => true),
      once(caller, 'error').then(() => false),
    ]).catch(() => false);
    if (isThere) return caller;
  }
}

const turn = () => new Promise<void>((resolve) => setImmediate(resolve));

it('connects who calls a published port with the DRVM, and closes the port when it is taken back', async () => {
  const caller = await call();
  while (called.length === 0) await turn();
  const [{ end: calling, to }] = called as [{ end: StreamEnd; to: number }];
  expect(to).toBe(80);
  const end = streams.open(calling.connection, 1, 0)!;
  caller.write('ping');
  expect(await hear(end, (text) => text === 'ping')).toBe('ping');
  end.write(Buffer.from('pong'));
  streams.say(end);
  expect(String(await once(caller, 'data'))).toBe('pong');
  streams.close(calling.connection, 1);
  await once(caller, 'end');
  caller.destroy();
  gateway.setGrants({ outbound: [], publish: [] });
  const late = connect(port, '127.0.0.1');
  const [error] = (await once(late, 'error')) as [NodeJS.ErrnoException];
  expect(error.code).toBe('ECONNREFUSED');
});

it('resets who has said all and is not listened to', async () => {
  const caller = await call();
  caller.end('anybody?');
  while (called[0]?.end.write(Buffer.from('x')) !== EPIPE) await turn();
  streams.refuse(called[0]!.end.connection, 0, ECONNREFUSED);
  await expect(once(caller, 'close')).rejects.toMatchObject({ code: 'ECONNRESET' });
  while (streams.size > 0) await turn();
});
