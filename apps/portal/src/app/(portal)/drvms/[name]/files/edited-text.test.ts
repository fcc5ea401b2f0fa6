import { expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { editedText } from './edited-text';

it('gives new lines the line ends and the byte order mark of the file', () => {
  const { shown, restore } = editedText('\uFEFFa\r\nb');
  expect(shown).toBe('a\nb');
  expect(restore?.('a\nb\nc\n')).toBe('\uFEFFa\r\nb\r\nc\r\n');
});

it('refuses mixed line ends', () => expect(editedText('a\r\nb\n').restore).toBeNull());

it('restores every text that it accepts', async () => {
  const texts = fc.string({ unit: fc.constantFrom('a', '\r', '\n', '\r\n', '\uFEFF', '$&') });
  await fc.assert(
    fc.property(texts, (text) => {
      const { shown, restore } = editedText(text);
      expect(shown).not.toContain('\r');
      if (restore) expect(restore(shown)).toBe(text);
    }),
    { seed: 1, numRuns: 1_000 },
  );
});
