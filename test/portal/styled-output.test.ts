import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { styledOutput } from '../../apps/portal/src/parts/styled-output.js';

const shown = (output: string) =>
  styledOutput(output)
    .map(({ text }) => text)
    .join('');

test.each([
  ['10%\r100%\n', '100%\n'],
  ['\na\r\n\tb\r\n', '\na\n\tb\n'],
  ['longer\r\x1b[Kok', 'ok'],
  ['😀|\b/\rx', 'x/'],
  ['a 1\nb 1\n\x1b[2Aa 2\nb 2\n', 'a 2\nb 2\n'],
  ['\x1b]0;title\x07\x1b[?25l\x1b(B<b>x</b>\x1b[3', '<b>x</b>'],
])('%j is shown as %j', (output, expected) => expect(shown(output)).toBe(expected));

test('a style lasts until it is reset', () => {
  expect(styledOutput('\x1b[1;38;5;196ma\nb\x1b[mc\x1b[48;2;1;2;3md')).toEqual([
    { text: 'a\nb', style: { fontWeight: 'bold', color: 'rgb(255,0,0)' } },
    { text: 'c', style: {} },
    { text: 'd', style: { backgroundColor: 'rgb(1,2,3)' } },
  ]);
});

test('no output grows, or shows an escape character', async () => {
  const unit = fc.constantFrom('\x1b[', '38;', '999999999', ...'\x1b]125;:?mAGK\r\n\bxñ');
  await fc.assert(
    fc.property(fc.string({ unit, size: 'medium' }), (output) => {
      expect(shown(output).length).toBeLessThanOrEqual(output.length);
      expect(shown(output)).not.toContain('\x1b');
    }),
    { numRuns: 2_000 },
  );
});
