// An upgrade of a node's packages replaces the programs and libraries that its tasks have mapped.
import { chmodSync, copyFileSync, globSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';

export function hostUpgradeTests({ start, prints, move, touch, ending, stack }) {
  it('moves, and moves again, with a program and a libc that the host has replaced', async () => {
    const folder = mkdtempSync('/usr/local/drvs-test-');
    try {
      chmodSync(folder, 0o755);
      copyFileSync('/bin/bash', join(folder, 'bash'));
      copyFileSync(globSync('/usr/lib/*-linux-gnu/libc.so.6')[0], join(folder, 'libc.so.6'));
      const script = `unset LD_LIBRARY_PATH; echo ready; until [ -e upgraded ]; do sleep 0.1; done
        echo $(grep '(deleted)' /proc/$$/maps | awk '{ print $5 }' | sort -u | wc -l) $(ls -A /tmp) $((6 * 7))`;
      const pid = await start('node1', [
        '/usr/bin/env',
        `LD_LIBRARY_PATH=${folder}`,
        join(folder, 'bash'),
        '-c',
        script,
      ]);
      await prints(pid, 'ready');
      writeFileSync(join(folder, 'new'), 'another version');
      renameSync(join(folder, 'new'), join(folder, 'libc.so.6'));
      rmSync(join(folder, 'bash'));
      await move(pid, 'node2');
      await move(pid, 'node1');

      await touch('upgraded');
      expect(await ending(pid)).toMatchObject({ exitCode: 0 });
      expect(await stack().printed('lab', pid)).toBe('ready\n2 42\n');
    } finally {
      rmSync(folder, { recursive: true });
    }
  });
}
