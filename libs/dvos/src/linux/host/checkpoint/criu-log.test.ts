import { expect, test } from '@jest/globals';
import { criuReason } from './criu-log.js';

const MOUNTING = '(01.316648)      1: mnt-v2: \tMounting tmpfs @287 (0)';
const EXITED = '(01.611735)      1: Error (criu/util.c:657): exited, status=2';
const FOLLOWS = '(01.654598) Error (criu/cr-restore.c:2331): Restoring FAILED.';
const TAR = ['tar: ./urandom: Cannot mknod: Operation not permitted', 'tar: Exiting with failure status'];

test.each([
  ['the message of a program that has failed', [MOUNTING, ...TAR, EXITED, FOLLOWS], TAR[0]],
  ['the status of a program that has printed nothing', [...TAR, MOUNTING, EXITED], 'exited, status=2'],
  ["CRIU's own error after a program's warning", ['tar: ./x: socket ignored', FOLLOWS], 'Restoring FAILED.'],
  [
    "the error after the refusal of a container's mount namespace",
    ["(04.4) Error (criu/namespaces.c:260): Can't setns 12/mnt: Operation not supported", FOLLOWS],
    'Restoring FAILED.',
  ],
  ['a file name without control characters', ['(00.1) Error (criu/files.c:1): no a\x1b[2J'], 'no a [2J'],
  ['nothing without an error', [MOUNTING, ...TAR], undefined],
])("finds in CRIU's log %s", (_what, lines, reason) => {
  expect(criuReason(`${lines.join('\n')}\n`)).toBe(reason);
});
