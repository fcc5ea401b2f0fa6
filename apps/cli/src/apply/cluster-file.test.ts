import { InputError } from '@drvs/input';
import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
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

test('line ends of any kind, quoted numbers, and no-break spaces within text are read', () => {
  for (const end of ['\r', '\r\r\n']) expect(read(SOUND.replaceAll('\n', end))).toEqual(read(SOUND));
  const drvm = '      aula: { nodes: "2", onDemand: \'true\', memory: 4\u00a0GiB } # nota:\u00a0sí';
  expect(read(withDrvm(drvm).replace('1', '"1"'))).toEqual({
    version: 1,
    departments: { fisica: { drvms: { aula: { nodes: 2, onDemand: true, memory: 4096 } } } },
  });
  for (const description of ['Aula\u00a03', '"Aula:\u00a03"'])
    expect(
      read(`version: 1\ntemplates:\n  a:\n    description: ${description}`).templates!.a!.description,
    ).toBe(description.replaceAll('"', ''));
});

test.each([
  ['version:\u00a01', 'line 1: column 9 has a no-break space (U+00A0)'],
  [withDrvm('\u00a0\u00a0    aula: {}'), 'line 5: column 1 has a no-break space'],
  ['version: 1\rtemplates:\r  a:\r    \u00a0cpu: 1', 'line 4: column 5 has a no-break space'],
  [withDrvm('      aula: { owner: ana\u00a0}'), 'line 5: column 25 has a no-break space'],
  [withDrvm('      aula\u200b: {}'), 'line 5: column 11 has an unusual or invisible space (U+200B)'],
  ['```yaml\nversion: 1\n```', 'line 1: a Markdown code fence'],
  ['version: "2"', 'line 1: version: this release reads'],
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

test('a damaged file is read, or refused with a message', async () => {
  await fc.assert(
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
