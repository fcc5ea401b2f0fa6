import { EAGAIN, ECONNRESET, EPIPE } from '@drvs/drvmm-core';
import { expect, it } from '@jest/globals';
import { newSegment } from './segment.js';
import { StreamEnd } from './stream-end.js';

/** The two ends of a pipe that held "held" when it became a connection, and what lets them say all that they have to. */
function pipe() {
  const [reader, writer] = ['', 'held'].map((content, side) => {
    const end = Object.assign(new StreamEnd(1, side, { left: 0 }), { peer: 0, isEstablished: true });
    end.greet();
    end.becomePipe(Buffer.from(content));
    return end;
  }) as [StreamEnd, StreamEnd];
  const segment = newSegment();
  const says = (from: StreamEnd, to: StreamEnd): boolean => {
    const data = from.next(segment);
    if (data !== null) to.take(segment, data);
    return data !== null;
  };
  const settle = () => {
    while (says(reader, writer) || says(writer, reader));
  };
  return { reader, writer, settle };
}

it('never cuts a small write', () => {
  const { writer } = pipe();
  expect([1, 2, 3, 4].map(() => writer.write(new Uint8Array(3000)))).toEqual([3000, 3000, 3000, EAGAIN]);
});

it.each([
  ['an error, as bytes may be missing', false, ECONNRESET],
  ['the end of the file, if that had come', true, 0],
])('gives the reader of a lost node %s', (_what, isClosed, last) => {
  const { reader, writer, settle } = pipe();
  if (isClosed) writer.close();
  settle();
  reader.fail(ECONNRESET);
  expect(Buffer.from(reader.peek(10) as Uint8Array).toString()).toBe('held');
  expect(reader.peek(10, 4)).toBe(last);
});

it('is broken for the writer to a lost node', () => {
  const { writer } = pipe();
  writer.fail(ECONNRESET);
  expect(writer.write(Buffer.from('x'))).toBe(EPIPE);
});

it.each([0, 1])('leaves nothing behind when side %d closes first', (first) => {
  const { reader, writer, settle } = pipe();
  for (const end of first === 0 ? [reader, writer] : [writer, reader]) {
    settle();
    end.close();
  }
  settle();
  expect([reader.isOver, writer.isOver]).toEqual([true, true]);
});
