import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { expect, test } from '@jest/globals';
import { writeNotice } from './stop-notice.js';

test.each([
  ['reaches a pipe of errors', 'waiter 2>&1 >/dev/null | cat', 'stopped\n'],
  ['stays out of a pipe that carries the output too', 'waiter 2>&1 | cat', ''],
  ['stays out of a file', 'file=$(mktemp); waiter 2>$file; cat $file; rm $file', ''],
])('a notice %s', async (_, line, expected) => {
  const child = spawn('sh', ['-c', `exec 3>&2; waiter() { sh -c '(echo $$ >&3); read line'; }; ${line}`]);
  const [pid] = await once(child.stderr, 'data');
  writeNotice(Number(pid), 'stopped');
  child.stdin.end();
  expect(await text(child.stdout)).toBe(expected);
});
