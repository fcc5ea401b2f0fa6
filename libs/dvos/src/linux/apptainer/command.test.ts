import { execFileSync } from 'node:child_process';
import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { readEnvFile } from './env-file.js';

test('an env-file has the comments and quotes of a shell', () => {
  const file = `# $HOME\r\nTHREADS=4 # per job\r\nexport A="x # y" # it's $5\nB='\\n' C=a#b\nD="two\nlines"\nE=a" \\"b"\n`;
  expect(readEnvFile(file)).toEqual(['THREADS=4', 'A=x # y', 'B=\\n', 'C=a#b', 'D=two\nlines', 'E=a "b']);
  expect(["A='$B'", 'A="`b`"', 'A="open'].map(readEnvFile)).toEqual([null, null, null]);
});

test('an env-file with one variable gives the value that sh gives', async () => {
  const value = fc.string({ unit: fc.constantFrom(...'aab \'\'""\\#\n$'), maxLength: 10 });
  const property = fc.property(value, (text) => {
    const words = readEnvFile(`A=${text}\n`);
    fc.pre(words?.length === 1);
    expect(String(execFileSync('sh', ['-c', `A=${text}\n\nprintf %s "A=$A"`]))).toBe(words[0]);
  });
  await fc.assert(property, { seed: 61, numRuns: 150 });
});
