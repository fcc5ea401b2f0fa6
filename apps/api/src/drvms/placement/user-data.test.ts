import { expect, test } from '@jest/globals';
import { checkedUserData } from './user-data.js';

test.each([
  ['\uFEFF\r\n#cloud-config\r\npackages: [git]\r\n', '#cloud-config\npackages: [git]\n'],
  ['#!/bin/sh\r\necho: {\r\n', '#!/bin/sh\necho: {\n'],
  ['#cloud-config', '#cloud-config'],
  [' \n', undefined],
])('user data %j is passed on as %j', (given, expected) => expect(checkedUserData(given)).toBe(expected));

test.each([
  ['# cloud-config\n', 'must begin with'],
  ['#cloud-config\npackages:\n\t- git\n', 'line 3'],
  ['#cloud-config\nruncmd: [a]\nruncmd: [b]\n', 'unique'],
  ['#cloud-config\nruncmd:\n  - echo note: done\n', 'runcmd.0: expected a command'],
  ['#cloud-config\nwrite_files: [{content: a}]\n', 'write_files.0.path'],
  ['#cloud-config\n- git\n', 'expected object'],
  [`#cloud-config\na: ${'['.repeat(16_000)}`, 'not valid'],
  [`#!${'ñ'.repeat(9_000)}`, 'at most 16384 bytes'],
])('invalid user data %# is refused with its cause', (given, cause) =>
  expect(() => checkedUserData(given)).toThrow(cause),
);
