import { FIRST_USER_SLOT, makeEndpoint } from '@drvs/drvmm-core';
import { expect, it } from '@jest/globals';
import { INODE_COST_BYTES, MAX_HARD_LINKS } from '../../abi/file-limits.js';
import { ENOSPC, OK } from '../../abi/statuses.js';
import { FD, FIRST_LENGTH, SECOND_FD, VFS_LINK } from '../../abi/vfs-calls.js';
import { VfsHarness } from './testing/vfs-harness.js';

const PROCESS = makeEndpoint(FIRST_USER_SLOT, 1);

function setUp() {
  const asked = new VfsHarness();
  const { control } = asked.vfs;
  control.attach(PROCESS, { pid: 1, directories: [{ path: '/', as: '/' }], stdinPath: null });
  for (const name of ['/a', '/b']) control.writeFile(name, Buffer.from('x'));
  const link = (from: string, to: string) =>
    asked.ask(PROCESS, VFS_LINK, { [FD]: 3, [SECOND_FD]: 3, [FIRST_LENGTH]: from.length }, from + to)!.type;
  return { control, link };
}

it('each hard link is charged to the disk until it is removed', () => {
  const { control, link } = setUp();
  const { usedBytes } = control.usage();
  control.setLimit(usedBytes + 2 * INODE_COST_BYTES);
  expect([link('a', 'one'), link('a', 'two'), link('a', 'three')]).toEqual([OK, OK, ENOSPC]);
  control.rename('/one', '/first');
  for (const name of ['/a', '/two']) control.remove(name);
  expect(control.usage().usedBytes).toBe(usedBytes);
});

it('hard links are limited in number on a large disk too', () => {
  const { control, link } = setUp();
  control.setLimit(2 ** 40);
  let count = 0;
  while (link(count % 2 ? 'a' : 'b', `link${count}`) === OK) count++;
  expect(count).toBe(MAX_HARD_LINKS);
});
