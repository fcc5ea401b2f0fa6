import { SIGCONT, SIGKILL, SIGTERM } from '@drvs/dvos/processes';
import { describe, expect, test } from '@jest/globals';
import { STATUS_CONTINUED } from '../../abi/pm-calls.js';
import { Nodes } from '../nodes/nodes.js';
import { ProcessTable } from '../servers/pm/table.js';
import { SignalDelivery } from './signal-delivery.js';

const ROW = { command: '', programHash: '', startedAt: 0, index: 0 };
const settled = () => new Promise((resolve) => setImmediate(resolve));

/** A process that is starting, and the link to its node, on which the test responds. */
function build() {
  const table = new ProcessTable({ lastPid: 0, lastGeneration: 0 });
  const calls: { params: unknown; answer(result: unknown): void }[] = [];
  const nodes = new Nodes(
    () => (_method, params) => new Promise((response) => void calls.push({ params, answer: response })),
    () => true,
  );
  nodes.setPeers([{ index: 0, nodeId: 'node1', nodeName: 'node1', host: '', port: 0 }]);
  return {
    table,
    calls,
    parent: table.add(ROW)!,
    signals: new SignalDelivery(table, nodes, async () => undefined),
  };
}

describe('a signal to a group', () => {
  test('reaches a member that is starting when it has begun, and before PM makes its next child', async () => {
    const { calls, parent, signals } = build();
    let hasForked = false;
    void signals.toGroup([parent], SIGTERM);
    const forked = signals.afterGroupSignals(parent, async () => (hasForked = true));
    expect(calls).toEqual([]);
    parent.state = 'alive';
    signals.release(parent);
    await settled();
    expect(calls).toMatchObject([{ params: { endpoints: [parent.endpoint], signal: SIGTERM } }]);
    expect(hasForked).toBe(false);
    calls[0]!.answer({ changes: [] });
    await forked;
  });

  test('reaches the child that a member forks during its migration, as a signal to that member alone does not', async () => {
    const { table, calls, parent, signals } = build();
    parent.state = 'migrating';
    await signals.toGroup([parent], SIGTERM);
    await signals.toProcess(parent, SIGKILL);
    const child = table.add(ROW, parent)!;
    child.state = 'alive';
    signals.inherit(child, parent);
    expect(calls).toMatchObject([{ params: { endpoints: [child.endpoint], signal: SIGTERM } }]);
  });

  test('is news for the parent of a child that it has reached before the primary knew it', async () => {
    const { table, calls, parent, signals } = build();
    parent.state = 'alive';
    table.slots.donate(0, 1);
    const { endpoint } = table.slots.ownedBy(0)[0]!;
    const sent = signals.toGroup([parent], SIGCONT);
    calls[0]!.answer({ changes: [{ endpoint, change: 'continued' }] });
    await sent;
    const child = table.addIn(table.slots.redeem(0, endpoint)!, ROW, parent);
    signals.inherit(child, parent);
    expect(child.news).toBe(STATUS_CONTINUED);
  });
});
