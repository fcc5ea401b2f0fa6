import { expect, test } from '@jest/globals';
import { readSshArguments } from './ssh-arguments.js';

const forwardsOf = (...args: string[]) =>
  readSshArguments([...args, 'node1'])
    .forwards((host) => host)
    .map(({ side, from, to }) => [side, ...from, ...to].join(' '));

test('options may stand on both sides of the host, and end at the command', () => {
  expect(readSshArguments(['-fp22', '-l', 'ana', 'ana@node1', '-n', 'ls', '-L'])).toMatchObject({
    host: 'node1',
    flags: 'fpln',
    command: 'ls -L',
  });
});

test.each([
  [['-R', '11001:localhost:11000'], 'R 127.0.0.1 11001 localhost 11000'],
  [['-R', '*:1:node2:2'], 'R 127.0.0.1 1 node2 2'],
  [['-NL1:[::1]:2'], 'L 127.0.0.1 1 ::1 2'],
  [['-L', ':1:localhost:2'], 'L 0.0.0.0 1 localhost 2'],
  [['-gL', '1:localhost:2'], 'L 0.0.0.0 1 localhost 2'],
  [['-gL', 'localhost:1:localhost:2'], 'L 127.0.0.1 1 localhost 2'],
  [['-o', 'RemoteForward=1 localhost:2'], 'R 127.0.0.1 1 localhost 2'],
])('%j forwards %s', (args, forward) => expect(forwardsOf(...args)).toEqual([forward]));

test.each(['1080', '0:localhost:1', '1:localhost:65536', '/tmp/a:/tmp/b'])('-R %s is refused', (text) =>
  expect(() => forwardsOf('-R', text)).toThrow(`-R ${text} is not supported`),
);
