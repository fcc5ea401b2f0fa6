import { InputError } from '@drvs/input';
import { expect, test } from '@jest/globals';
import fc from 'fast-check';
import { Failure } from '../failure.js';
import { ClusterFile } from './cluster-file.js';

const read = (text: string, encoding: BufferEncoding = 'utf8') =>
  new ClusterFile('c.yaml', Buffer.from(text, encoding)).cluster;
const withDrvm = (lines: string) => `version: 1\ndepartments:\n  fisica:\n    drvms:\n${lines}\n`;
const SOUND = withDrvm('      aula:\n        cpu: 0,5\n        memory: 4 GiB');

test('amounts are read as on the command line, from a file as an editor on Windows saves it', () => {
  const wanted = { fisica: { drvms: { aula: { cpu: 0.5, memory: 4096 } } } };
  expect(read(SOUND).departments).toEqual(wanted);
  expect(read(`\uFEFF${SOUND.replaceAll('\n', '\r\n')}`, 'utf16le').departments).toEqual(wanted);
});

test.each([
  [
    withDrvm('      aula:\n        cpu: 1\n        memroy: 1Gi'),
    'line 7: departments.fisica.drvms.aula.memroy: unknown key',
  ],
  [
    withDrvm('      aula:\n        memory: 512'),
    'line 6: departments.fisica.drvms.aula.memory: 512 has no unit',
  ],
  [withDrvm('      Aula 1: {}'), 'line 5: departments.fisica.drvms.Aula 1: a name has'],
  [withDrvm('      a: {}\n      a: {}'), 'line 6: Map keys must be unique'],
  [withDrvm(''), 'line 4: departments.fisica.drvms: expected entries by name'],
  ['version: 1\ndepartments:\n\tfisica: {}', 'line 3: Tabs'],
  ['version: 2', 'line 1: version: this release reads'],
  ['', 'line 1: the file'],
  ['version: 1\n---\nversion: 1', 'line 2'],
  ['version: 1\ntemplates: *nowhere', 'nowhere'],
])('%j is refused: %s', (text, message) => {
  expect(() => read(text)).toThrow(message);
});

test('a damaged file is read, or refused with a message', () => {
  fc.assert(
    fc.property(fc.nat(SOUND.length), fc.nat(5), fc.string(), (at, cut, inserted) => {
      try {
        expect(read(SOUND.slice(0, at) + inserted + SOUND.slice(at + cut)).version).toBe(1);
      } catch (error) {
        expect(error instanceof Failure || error instanceof InputError).toBe(true);
      }
    }),
    { numRuns: 300 },
  );
});
