import { expect, test } from '@jest/globals';
import { decodeText, parseJsonFile, suggestName } from './index.js';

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

test('lines in two encodings are each decoded, and binary data is refused', () => {
  expect(decodeText(Buffer.concat([Buffer.from(TEXT), windows]))).toBe(TEXT + TEXT);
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
