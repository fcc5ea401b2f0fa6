import { randomUUID } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { MAX_TASKS } from '@drvs/contracts';
import { afterAll, expect, jest, test } from '@jest/globals';
import { readTaskJournal } from '../../libs/dvos/src/supervisor/state/task-journal.js';
import { describeAsRoot } from '../support/requirements.js';
import { AgentDrvm, SLOW_MS } from './agent-drvm.js';

jest.setTimeout(SLOW_MS);

const STREAM = readFileSync(join(import.meta.dirname, '../e2e/programs/migration/stream.py'), 'utf8');

describeAsRoot('real tasks in the highest slots of a linux DRVM', () => {
  let drvm: AgentDrvm;
  afterAll(() => drvm?.stop());

  const as = (name) => ({ asker: { id: `id-${name}`, name, access: 'use' } });
  const start = async (person, script, more = {}) =>
    (
      await drvm.call('process.start', {
        program: 'sh',
        args: ['-c', script, STREAM],
        ...as(person),
        ...more,
      })
    ).pid;
  const stdoutOf = async (pid) => (await drvm.outputOf(pid)).stdout;

  /** Only a DRVM with thousands of tasks hands these slots out. Tasks that restart after a loss take those of their stored records. */
  async function restartInHighestSlots() {
    const path = join(drvm.pool, 'drvms', drvm.id, 'state');
    const { lastPid, records } = await readTaskJournal({ path, guard: (work) => work() });
    const lines = records.map((record) => ({ ...record, slot: MAX_TASKS - record.pid, lost: 'a test' }));
    const text = [{ version: 1, lastPid }, ...lines].map((line) => `${JSON.stringify(line)}\n`).join('');
    await drvm.restart(() => writeFileSync(join(path, 'tasks.jsonl'), text));
  }

  test('have their addresses, names, owners and cgroups, are closed to other people, and keep a connection while they move', async () => {
    drvm = await AgentDrvm.linux(2, { accounts: 'personal' });
    const afterGo = (script) => `until [ -e go ]; do sleep 0.1; done; ${script}`;
    const facts = 'id -un; hostname';
    const server = await start('ana', afterGo(`${facts}; /usr/bin/python3 -c "$0" >address`), {
      restart: true,
    });
    const connect = `until [ -s address ]; do sleep 0.1; done; /usr/bin/python3 -uc "$0" task-${server} >client`;
    const client = await start('ana', afterGo(connect), { restart: true });
    const probe = `import socket; print(socket.socket().connect_ex(('task-${server}', 7000)) != 0)`;
    const stranger = await start(
      'ben',
      afterGo(
        `getent hosts $(hostname); /usr/bin/python3 -c "import socket; socket.setdefaulttimeout(1); ${probe}"`,
      ),
      { restart: true },
    );
    await restartInHighestSlots();

    const connected = 'touch go; until grep -qs connected client; do sleep 0.1; done; cat address';
    expect(await stdoutOf(await start('ana', connected))).toBe('198.18.80.255\n');
    const rowOf = async (pid) => (await drvm.call('process.list', {})).find((row) => row.pid === pid);
    for (const pid of [server, client, server]) {
      const to = (await rowOf(pid)).node === 'node1' ? 'node2' : 'node1';
      await drvm.call('process.migrate', { pid, to, requestKey: randomUUID() });
      expect((await rowOf(pid)).node).toBe(to);
      // The memory is read from the task's cgroup.
      await drvm.until(async () => (await rowOf(pid)).memoryBytes > 2 ** 20);
    }
    await start('ben', 'touch go');
    expect((await stdoutOf(stranger)).split(/\s+/)).toEqual([
      '198.18.80.253',
      `task-${stranger}`,
      'True',
      '',
    ]);

    await start('ana', 'touch stream.end');
    expect(await drvm.outputOf(server)).toMatchObject({
      stdout: `ana\ntask-${server}\n`,
      exit: { exitCode: 0 },
    });
    await drvm.outputOf(client);
    expect(await stdoutOf(await start('ana', 'cat client'))).toBe('connected\nintact\n');
  });
});
