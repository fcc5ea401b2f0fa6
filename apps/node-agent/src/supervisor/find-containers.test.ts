import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, test } from '@jest/globals';
import { FOLDER_ARGUMENT } from './drvm-folder.js';
import { findContainers } from './find-containers.js';

test('containers are found by the folder on their command line, and no others', async () => {
  const folder = `/nowhere/${process.pid}/${Math.random()}`;
  const script = 'setTimeout(() => {}, 30000)';
  const own = spawn(process.execPath, ['-e', script, '--', FOLDER_ARGUMENT, folder], { stdio: 'ignore' });
  const other = spawn(process.execPath, ['-e', script, '--', FOLDER_ARGUMENT, `${folder}x`], {
    stdio: 'ignore',
  });
  try {
    await Promise.all([once(own, 'spawn'), once(other, 'spawn')]);
    while (findContainers(folder).length === 0) await new Promise((resolve) => setTimeout(resolve, 5));
    expect(findContainers(folder)).toMatchObject([{ pid: own.pid, role: 'container' }]);
  } finally {
    own.kill('SIGKILL');
    other.kill('SIGKILL');
  }
});
