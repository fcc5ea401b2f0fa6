import { expect, test } from '@jest/globals';
import { msg } from './localizable/index.js';
import { kindsOf, noteInEnglish, notesOf, obstacleNote, pendingNote } from './node-kinds.js';

test("a kind has its own notes, in English and with their ids, and not the node's", () => {
  const text = msg`${'runc'} is not installed. ${'Install it.'}`;
  const notes = [{ text: 'vm: a note about the node' }, obstacleNote('linux', text), pendingNote('vm')];
  const kinds = kindsOf([], notesOf({ notes, enforcement: { notes: [] } }));
  expect(kinds.find(({ kind }) => kind === 'linux')).toEqual({
    kind: 'linux',
    isOffered: false,
    notes: ['runc is not installed. Install it.'],
    noteTexts: [text],
  });
  expect(kinds.find(({ kind }) => kind === 'vm')).toMatchObject({
    isPending: true,
    notes: [expect.stringContaining('still being tried')],
  });
});

test('the notes of an inventory of 0.5.0 get their kinds and codes', () => {
  const english = [
    'Control groups exist on Linux only.',
    'vm: guests run only on x86-64 nodes.',
    'Tasks of linux DRVMs cannot migrate here: no CRIU.',
  ];
  const notes = notesOf({ enforcement: { notes: english } });
  expect(notes.map(({ kind, code }) => [kind, code])).toEqual([
    [undefined, undefined],
    ['vm', 'obstacle'],
    ['linux', 'no-migration'],
  ]);
  expect(notes.map(noteInEnglish)).toEqual(english);
});
