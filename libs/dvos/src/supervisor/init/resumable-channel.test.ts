import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { Frame, ProtocolViolation, words } from './frames.js';
import { newResumableState, ResumableChannel } from './resumable-channel.js';

const SENT = Buffer.from(Array.from({ length: 200 }, (_, at) => at));

test('an echo has every byte once, whichever responses are lost and whenever the primary moves', async () => {
  const step = fc.tuple(
    fc.constantFrom('write', 'echo', 'read', 'move'),
    fc.integer({ min: 1, max: 40 }),
    fc.boolean(),
  );
  const finish = Array.from({ length: 150 }, (_, at) => [['write', 'echo', 'read'][at % 3], 40, false]);
  const property = fc.property(fc.array(step, { maxLength: 80 }), (steps) => {
    const task = { bytes: [], credit: 0 };
    const send = (type, body) => {
      if (type === Frame.data) task.bytes.push(...body);
      else task.credit += Buffer.from(body).readUInt32BE();
    };
    let channel = new ResumableChannel(send, { ...newResumableState('a', 16), phase: 'open' });
    let written = 0;
    const received = [];
    for (const [action, size, isLost] of [...steps, ...finish]) {
      if (action === 'move') channel = new ResumableChannel(send, JSON.parse(JSON.stringify(channel.save())));
      if (action === 'write') channel.write(written, SENT.subarray(written, written + size), false);
      if (action === 'write' && !isLost) written = channel.state.writeOffset;
      if (action === 'read') channel.acknowledge(received.length);
      if (action === 'read' && !isLost) received.push(...channel.read(received.length).bytes);
      const echoed = action === 'echo' ? task.bytes.splice(0, Math.min(size, task.credit)) : [];
      if (echoed.length === 0) continue;
      task.credit -= echoed.length;
      channel.receive(Frame.credit, words(echoed.length));
      channel.receive(Frame.data, Buffer.from(echoed));
    }
    expect(Buffer.from(received)).toEqual(SENT);
  });
  await fc.assert(property, { seed: 1 });
});

test('a reset is no end of file, and a task cannot exceed its credit', () => {
  const channel = new ResumableChannel(() => {}, { ...newResumableState('a', 16), phase: 'open' });
  channel.acknowledge(0);
  expect(() => channel.receive(Frame.data, Buffer.alloc(17))).toThrow(ProtocolViolation);
  channel.receive(Frame.close, Buffer.alloc(0));
  expect(() => channel.read(0)).toThrow('has ended');
});
