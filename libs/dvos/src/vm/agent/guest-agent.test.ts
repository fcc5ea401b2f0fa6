import { Duplex } from 'node:stream';
import { setImmediate as tick } from 'node:timers/promises';
import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { encodeFrame } from '../../supervisor/init/frames.js';
import { guestFileMethods } from './file-methods.js';
import { GuestAgent } from './guest-agent.js';
import { GuestFiles } from './guest-files.js';

const frame = (type, argument, body?) => Buffer.concat([encodeFrame(type, argument, body), Buffer.of(0xa5)]);
const newAgent = () => new GuestAgent('guest1', { up() {}, down() {}, link() {} });

/** Plays the guest up to its response to the hello. */
function connect(agent, { identity = 1, stale = [] } = {}) {
  const sent = [];
  const port = new Duplex({ read() {}, write: (bytes, _, done) => sent.push(bytes) && done() });
  agent.attach(port);
  for (const byte of [...stale, ...sent.at(-1).subarray(8, 24), ...frame(1, identity)])
    port.emit('data', Buffer.of(byte));
  return { port, sent };
}

test('a request is repeated with its id after any garbage and a new connection', async () => {
  const garbage = fc.oneof(
    fc.uint8Array(),
    fc.tuple(fc.nat(8), fc.nat(), fc.uint8Array()).map((fields) => frame(...fields)),
  );
  const property = fc.property(fc.array(garbage), fc.uint8Array(), async (chunks, stale) => {
    const agent = newAgent();
    const first = connect(agent);
    const response = agent.ask('files', 'read');
    await tick();
    for (const chunk of chunks) first.port.emit('data', Buffer.from(chunk));
    const { port, sent } = connect(agent, { stale });
    expect(sent.at(-1)).toEqual(first.sent.at(-1));
    port.emit('data', frame(4, sent.at(-1).readUInt32BE(4), Buffer.from('\0\0\0\0text')));
    expect(String(await response)).toBe('text');
  });
  await fc.assert(property, { seed: 34 });
});

test('a request is not repeated to an agent that has restarted', async () => {
  const agent = newAgent();
  connect(agent);
  const response = agent.runScript('poweroff');
  await tick();
  expect(connect(agent, { identity: 2 }).sent.join()).not.toContain('poweroff');
  await expect(response).rejects.toThrow('does not respond');
});

test('an agent that reads nothing is disconnected', () => {
  const agent = newAgent();
  connect(agent).port.cork();
  for (let sent = 0; sent < 200; sent++)
    agent.sendToInit({ pid: 101, connection: 1, bytes: Buffer.alloc(65_536) });
  expect(agent.isAttached).toBe(false);
});

test.each([
  '33188 0 0 0\0..\0\0',
  '33188 0 0 0\0a/b\0\0',
  '33188 -1 0 0\0a\0\0',
  '33188 0 0 0\0a\0\0'.repeat(2),
])('the listing %j is refused', async (text) => {
  const methods = guestFileMethods(new GuestFiles({ ask: async () => Buffer.from(text) }));
  await expect(methods['file.readTree']({ path: '/home', after: null })).rejects.toThrow('EPROTO');
});
