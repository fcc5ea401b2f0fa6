import { expect, test } from '@jest/globals';
import { squashfsOffsetOf } from '../../libs/dvos/src/linux/host/containers/sif.js';
import { sifOf } from '../support/sif.js';

const payload = Buffer.from('hsqs and so on');
const offsetIn = (file: Buffer) => squashfsOffsetOf(file, file.length);

test('the squashfs is found in a SIF file, and on its own', () => {
  expect([offsetIn(sifOf(payload)), offsetIn(payload)]).toEqual([4_096, 0]);
});

test.each([
  ['not a SIF', Buffer.alloc(0)],
  ['incomplete', sifOf(payload).subarray(0, -1)],
  ['incomplete', sifOf(payload).subarray(0, 200)],
  ['encrypted', sifOf(payload, { fileSystem: 5 })],
  ['not a squashfs', sifOf(payload, { fileSystem: 2 })],
  ['another architecture', sifOf(payload, { architecture: '05' })],
])('a file that is %s is refused', (reason, file) => {
  expect(() => offsetIn(file)).toThrow(reason);
});

test('any damaged byte of the header gives a refusal, or an offset within the file', () => {
  const faults = [];
  for (let at = 0; at < 400; at++)
    for (const byte of [0, 1, 0x7f, 0xff]) {
      const file = sifOf(payload).fill(byte, at, at + 1);
      try {
        if (offsetIn(file) > file.length) faults.push(at);
      } catch (error) {
        if (error.code !== 'InvalidInput') faults.push(at);
      }
    }
  expect(faults).toEqual([]);
});
