import { expect, test } from '@jest/globals';
import { ReleaseKeys } from './release-keys';

test.each([
  ['+ControlRight -ControlRight', true],
  ['+ControlLeft +AltLeft +AltLeft -ControlLeft -AltLeft', true],
  ['+MetaLeft +KeyC -MetaLeft +AltLeft +ControlLeft -ControlLeft -AltLeft', true],
  ['+ControlLeft +AltLeft -ControlLeft', false],
  ['+ControlLeft +AltLeft +F2 -F2 -AltLeft -ControlLeft', false],
  ['+ControlLeft +AltRight -AltRight -ControlLeft', false],
  ['+ControlLeft -ControlLeft +AltLeft -AltLeft', false],
])('the keys %s release the keyboard: %s', (events, isReleased) => {
  const keys = new ReleaseKeys();
  const results = events
    .split(' ')
    .map((event) => (event[0] === '+' ? keys.down(event.slice(1)) : keys.up(event.slice(1))));
  expect(results.indexOf(true)).toBe(isReleased ? results.length - 1 : -1);
});
