import { expect, test } from '@jest/globals';
import { mergeEdits } from './merge-edits.js';

test.each([
  ['keeps a field that only another changed', { a: 2, b: 1 }, { a: 1, b: 1 }, { a: 1, b: 3 }, { a: 2, b: 3 }],
  ['keeps a field that another added or removed', { b: 1, c: 1 }, { a: 1, b: 1 }, { a: 1 }, { c: 1 }],
  ['prefers the edit of a field that both changed', { a: 2 }, { a: 1 }, { a: 3 }, { a: 3 }],
  [
    'adds and removes only the edited items',
    ['a', 'b', 'x'],
    ['a', 'b', 'c'],
    ['b', 'c', 'y', 'x'],
    ['b', 'x', 'y'],
  ],
  ['keeps the edited order of a list that nobody else changed', [1, 2], [1, 2], [2, 1], [2, 1]],
  ['keeps a removal if nothing was edited', null, { a: 1 }, { a: 1 }, null],
])('a merge %s', (_, current, base, edited, merged) => {
  expect(mergeEdits<unknown>(current, base, edited)).toEqual(merged);
});
