import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Drvm } from '../../../test/conformance/drvm.js';
import { assemble } from './programs.js';

const SPIN = '(module (memory (export "memory") 1) (func (export "_start") (loop $ever (br $ever))))';

let drvm: Drvm;
beforeAll(async () => {
  drvm = await Drvm.start({ lostAfterMs: 60_000 });
  await drvm.upload('/bin/spin', assemble(SPIN));
}, 60_000);
afterAll(async () => drvm?.stop());

/** Those of these indexes are being drained. node2, the best by far, runs the shells; those who spin get little CPU. */
async function close(...indexes: number[]): Promise<void> {
  for (const peer of drvm.peers) peer.isClosed = indexes.includes(peer.index);
  for (const { index } of drvm.peers) await drvm.limit(index, { cpuMilli: index === 1 ? 1000 : 100 });
}

test('SCHED, once it is on, moves what nobody has placed to a node that is idle and not being drained', async () => {
  const sh = (script: string) => drvm.runScript(script, 'node2');
  const start = async (node: string | null) =>
    (await drvm.call('process.start', { program: '/bin/spin', node })).pid;
  const moves = () =>
    drvm.events.filter(({ kind }) => kind === 'process.migrated').map(({ pid, node }) => [pid, node]);
  expect(await sh('sched')).toMatch(/^balancing on, patience 10 s/);
  expect(await sh('useradd ana; su ana -c "sched off"')).toMatch(/Permission denied/);
  await sh('sched off');
  await close(1, 2);

  // The older a process, the sooner SCHED would choose it.
  const [named, migrated, pinned] = [await start('node1'), await start(null), await start(null)];
  await sh(`on node2 migrate ${migrated} node1; exec taskset -p node1 ${pinned}`);
  const free = await start(null);
  await close(1);
  await drvm.call('home.move', { to: 1, requestKey: 'home' });
  expect(await sh('exec sched')).toMatch(/^balancing off/);

  await sh('exec sched on 1');
  await drvm.until(() => moves().length > 0);
  expect(await sh(`on node2 grep Placed /proc/${named}/status; exec taskset -p 1,2,3 ${named}`)).toMatch(
    /^Placed:\tyes/,
  );
  await drvm.until(() => moves().length > 1);
  expect(moves()).toEqual([
    [free, 'node3'],
    [named, 'node3'],
  ]);

  await drvm.call('process.migrate', { pid: free, to: 'node1', requestKey: 'back' });
  const told = await sh(`on node2 grep Placed /proc/${free}/status; exec sched`);
  expect(told).toMatch(/^Placed:\tyes\nbalancing paused/);
  expect(told).toContain(`\nmoved ${free} from node1 to node3: to gain `);
}, 120_000);
