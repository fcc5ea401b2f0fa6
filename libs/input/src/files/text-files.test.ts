import { expect, test } from '@jest/globals';
import { suggestName } from '../index.js';
import { decodeText, parseJsonFile } from './index.js';

const TEXT = 'María Núñez’s €\n';
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');
const windows = Buffer.from('Mar\xeda N\xfa\xf1ez\x92s \x80\n', 'latin1');

test.each([
  ['UTF-8', Buffer.from(TEXT)],
  ['UTF-8 with a mark', Buffer.from(`\uFEFF${TEXT}`)],
  ['UTF-16LE', utf16(TEXT)],
  ['UTF-16LE with a mark', utf16(`\uFEFF${TEXT}`)],
  ['UTF-16BE', utf16(TEXT).swap16()],
  ['UTF-16BE with a mark', utf16(`\uFEFF${TEXT}`).swap16()],
  ['Windows-1252', windows],
])('%s is decoded', (_, bytes) => expect(decodeText(bytes)).toBe(TEXT));

test.each([
  '',
  'a',
  'ñ',
  'José',
  'pässword\n',
  '# The name of the node that runs the nightly jobs\nNAME=Nº1\n',
])('%j, with too few accents for statistics, is decoded from each encoding', (text) => {
  for (const bytes of [Buffer.from(text), Buffer.from(text, 'latin1'), utf16(text), utf16(text).swap16()])
    expect(decodeText(bytes)).toBe(text);
});

test.each([
  ['a line of each', ['name\r\n', TEXT, windows], 2, 3],
  ['Windows-1252 first', [windows, windows, 'Peña'], 3, 1],
  ['nearly all UTF-8', [TEXT.repeat(50), windows], 1, 51],
  ['nearly all Windows-1252', [...Array(50).fill(windows), TEXT], 51, 1],
  ['ASCII after a byte-order mark', ['\uFEFFname\rana\r', windows], 1, 3],
])('a file that mixes encodings is refused with its lines: %s', (_, parts, valid, invalid) => {
  expect(() => decodeText(Buffer.concat(parts.map((part) => Buffer.from(part))))).toThrow(
    `line ${valid} is UTF-8, and line ${invalid} is not`,
  );
});

test('binary data and damaged Unicode are refused', () => {
  expect(() => decodeText(utf16(`\uFEFF${TEXT}\ud800${TEXT}`))).toThrow('damaged');
  expect(() => decodeText(Buffer.from([0x89, 0x50, 0x4e, 0, 0]))).toThrow('not text');
});

test('JSON is read as without its byte-order mark', () => {
  for (const encode of [(text: string) => Buffer.from(text), utf16])
    expect(parseJsonFile(encode('\uFEFF{"hotUtilisation":0.85}\r\n'))).toEqual({ hotUtilisation: 0.85 });
  expect(() => parseJsonFile(Buffer.from('{a:1}'))).toThrow('not JSON');
});

test('a name is suggested without accents, capitals or spaces', () => {
  expect(['María Núñez', ' (Aula_3) ', '李'].map(suggestName)).toEqual(['maria-nunez', 'aula-3', '']);
});
