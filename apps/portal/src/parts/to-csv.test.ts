import { expect, test } from '@jest/globals';
import { toCsv } from './to-csv.js';

test('what is exported is a table that no spreadsheet reckons with', () => {
  expect(
    toCsv([
      { at: '2026-12-24', who: null, text: 'he said "go"' },
      { at: '2026-12-25', who: 'ana', text: '=1+1' },
    ]),
  ).toBe('at,who,text\r\n"2026-12-24","","he said ""go"""\r\n"2026-12-25","ana","\'=1+1"\r\n');
});
