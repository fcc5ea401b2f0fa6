import { statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { succeed } from '../../support/drvm-files.js';
import { eventually } from '../../support/stack.js';
import { begin, rest, run, SLOW_MS, stack } from '../interactive/site.js';
import { NODES, PROGRAMS, textOf } from './drvm.js';

const WRITERS = ['first', 'second'];
const UPLOAD_BYTES = 24_000_000;
/** scp's transport: ssh behind a valve, which passes 20 kB a second until the file `hurry` exists. */
const SLOW_SSH = `#!/bin/bash
# Input and output are one socket, which ssh would make non-blocking.
exec ssh "$@" < <(until [ -e hurry ]; do dd bs=4k count=1 status=none; sleep 0.2; done; exec cat) > >(cat)`;

export function workingDayTests() {
  test(
    'keeps every row of two WAL writers under nohup, tmux and an scp through a drain of each node and a suspension',
    async () => {
      await run(`scp ${PROGRAMS}/wal-writer.py lab@drvs:
        ssh lab@drvs 'sqlite3 ledger.db "pragma journal_mode=wal; create table ledger(number, writer)"'
        head -c ${UPLOAD_BYTES} /dev/urandom >upload
        echo '${SLOW_SSH}' >slow-ssh; chmod +x slow-ssh`);
      const home = join(stack.data, 'pool/drvms', (await rest('GET', 'drvms/lab')).id, 'home');
      const log = (writer: string) => textOf(join(home, `${writer}.log`));
      const uploaded = () => statSync(join(home, 'upload'), { throwIfNoEntry: false })?.size ?? 0;
      const nodeOfLogin = async () => (await stack.list('drvms/lab/processes'))[0].node;

      const login = begin('ssh -tt lab@drvs');
      for (const writer of WRITERS)
        login.type(`nohup /usr/bin/python3 wal-writer.py ${writer} >${writer}.log 2>&1 &\n`);
      login.type('until [ -s first.log -a -s second.log ]; do sleep 0.1; done; logout\n');
      expect(await login.ended).toMatchObject({ code: 0 });
      const tmux = begin('ssh -tt lab@drvs tmux new -s work');
      await tmux.shows('[work]');
      tmux.type('kept=here\n');
      const copy = begin('scp -S ./slow-ssh upload lab@drvs:');

      async function expectAllAtWork(moment: string) {
        const progress = () => [uploaded(), ...WRITERS.map((writer) => log(writer).length)];
        const before = progress();
        tmux.type(`echo $kept-${moment}\n`);
        await tmux.shows(`here-${moment}`);
        await eventually(`scp and the writers go on: ${moment}`, async () =>
          progress().every((now, at) => now > before[at]),
        );
        expect(uploaded()).toBeLessThan(UPLOAD_BYTES);
      }

      await expectAllAtWork('started');
      for (const _ of NODES) {
        const node = await nodeOfLogin();
        await stack.json('node', 'drain', node);
        expect(await nodeOfLogin()).not.toBe(node);
        await stack.json('node', 'restore', node, '--mode', 'stay');
        await expectAllAtWork(`drained-${node}`);
      }
      await succeed(stack, 'drvms/lab/suspend');
      await expectAllAtWork('resumed');

      await run('touch hurry; ssh lab@drvs touch stop');
      expect(await copy.ended).toEqual({ code: 0, stdout: '', stderr: '' });
      await run('scp lab@drvs:upload download; cmp upload download');
      await eventually('the writers end', async () =>
        WRITERS.every((writer) => log(writer).endsWith('end\n')),
      );
      const committed = WRITERS.flatMap((writer) =>
        log(writer)
          .match(/^\d+$/gm)
          .map((number) => ({ number: Number(number), writer })),
      ).sort((a, b) => a.number - b.number);
      const query = async (sql: string) =>
        JSON.parse(await run(`ssh lab@drvs 'sqlite3 -json ledger.db "${sql}"'`));
      expect(committed.map(({ number }) => number)).toEqual(committed.map((_, at) => at + 1));
      expect(await query('select * from ledger')).toEqual(committed);
      expect(await query('pragma integrity_check')).toEqual([{ integrity_check: 'ok' }]);

      tmux.kill();
      const again = begin('ssh -tt lab@drvs tmux attach -t work');
      for (const moment of ['started', 'resumed']) await again.shows(`here-${moment}`);
      again.type('exit\n');
      expect(await again.ended).toMatchObject({ code: 0 });
    },
    SLOW_MS,
  );
}
