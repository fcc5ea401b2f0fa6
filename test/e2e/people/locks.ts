// Two tasks add one to a counter under a lock. If the waiter got the lock while the holder moves, one addition would be lost.
import { expect, jest, test } from '@jest/globals';
import { rest, SLOW_MS } from '../interactive/site.js';
import { ended, gate, move, open, printed, sh, start, until } from './lab.js';

jest.setTimeout(SLOW_MS);

const add = (path, meanwhile) =>
  `exec 3<>${path}; flock -n 3 || { echo waits; flock 3; }; read count <&3; ${meanwhile}; echo $((count + 1)) | tee /dev/fd/3`;

async function begin(user, script, node) {
  const task = await start(user, script, { node });
  await until('it has asked for the lock', () => printed(user, task.pid));
  return task;
}

export function lockTests() {
  test.each([
    ['a private file', 'its owner’s', 'ana', '/home/ana/counter', null],
    [
      'a file that was shared when a colleague opened it',
      'the',
      'beto',
      '/home/shared/counter',
      'mv /home/shared/counter taken',
    ],
  ])('on %s freezes %s other tasks, and keeps the count', async (_, whose, rival, path, change) => {
    const name = `lock-${rival}`;
    const holder = await begin('ana', `umask 0; ${add(path, `echo holds; ${gate(name)}`)}`, 'node1');
    const waiter = await begin(rival, add(path, ':'), 'node2');
    if (change) expect(await sh('ana', change)).toBe('');
    await move(holder);
    await open(name);
    await ended(waiter.pid);
    expect(await printed(rival, waiter.pid)).toBe('waits\n2\n');
    const { text } = await until('the move has its event', async () =>
      (await rest('GET', 'events?order=newest')).items.find(
        (event) => event.data?.pid === holder.pid && event.text.includes('frozen'),
      ),
    );
    expect(text).toContain(`with ${whose} other tasks frozen for its file locks`);
  });
}
