import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { strToU8, zipSync } from 'fflate';
import { InputError } from '../index.js';
import { readAddressList } from './addresses.js';
import { readSheets } from './xlsx.js';

const cell = (text, more = '') => `<t:table-cell ${more}><x:p>${text}</x:p></t:table-cell>`;
const row = (cells, more = '') => `<t:table-row ${more}>${cells}</t:table-row>`;
const ods = (...rows) =>
  zipSync({ 'content.xml': strToU8(`<o><t:table t:name="A">${rows.join('')}</t:table></o>`) });
const PADDING = row('<t:table-cell t:number-columns-repeated="16384"/>', 't:number-rows-repeated="1048000"');
const ROWS = [
  row(
    cell('A', 't:number-rows-spanned="2"') +
      cell('Lía<x:s/><x:a>P&amp;z</x:a>!') +
      cell('1,5', 'o:value="1.5"'),
  ),
  row(
    `<t:covered-table-cell/><t:table-cell><o:annotation><x:p>note</x:p></o:annotation></t:table-cell>${cell('x', 't:number-columns-repeated="2"')}`,
  ),
  row(cell('#REF!', 'o:value="0" c:value-type="error"')),
];

test('an .ods sheet has its values, spans and errors, without comments and padding', () => {
  expect(readSheets(ods(...ROWS, PADDING))[0].rows.map(({ cells }) => cells)).toEqual([
    ['A', 'Lía P&z!', '1.5'],
    ['A', '', 'x', 'x'],
    ['#REF!'],
  ]);
});

test('repeated cells count towards the limits', () => {
  expect(() => readSheets(ods(row(cell('x'), 't:number-rows-repeated="1e12"')))).toThrow('lines');
  expect(() => readSheets(ods(row(cell('x', 't:number-columns-repeated="1e12"'))))).toThrow('columns');
});

test('damaged sheets and address lists are read or refused', async () => {
  const pieces = [...ROWS.join('').split(/(?=<)/), PADDING, 'a@b.c', '"', '<', '>', ';', '\n'];
  const texts = fc.array(fc.constantFrom(...pieces), { maxLength: 40 }).map((some) => some.join(''));
  await fc.assert(
    fc.property(texts, (text) => {
      for (const { address } of readAddressList(strToU8(text)) ?? []) expect(text).toContain(address);
      try {
        readSheets(ods(text));
      } catch (error) {
        expect(error).toBeInstanceOf(InputError);
      }
    }),
    { seed: 1, numRuns: 300 },
  );
});
