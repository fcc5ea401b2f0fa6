import { expect, test } from '@jest/globals';
import { commandOf } from './split-words';

test('a plain command line runs without a shell', () => {
  expect(commandOf(' python3  train.py --epochs=10')).toEqual({
    program: 'python3',
    args: ['train.py', '--epochs=10'],
  });
});

test.each(['ls *.py', 'a | b', 'echo $HOME', 'N=1 make', `python3 -c 'print("x")'`])(
  '%s goes to a shell as typed',
  (line) => {
    expect(commandOf(line)).toEqual({ program: 'sh', args: ['-c', line] });
  },
);
