import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { withStandIns } from './process-tree.js';

const LOGIN = 2;

/** What Linux makes of these steps below a login, which is a subreaper. Only a process without children starts a session. */
function treeAfter(steps) {
  const processOf = (pid, parent, session) => ({
    pid,
    parent,
    session,
    group: session,
    threads: [pid],
    isSubreaper: pid <= LOGIN,
  });
  let [tree, nextPid] = [[processOf(1, 0, 1), processOf(LOGIN, 1, LOGIN)], LOGIN + 1];
  for (const [action, choice] of steps) {
    const actor = tree[1 + (choice % (tree.length - 1))];
    const pid = nextPid++;
    if (action !== 'exit') tree.push(processOf(pid, actor.pid, action === 'fork' ? actor.session : pid));
    else if (actor.pid !== LOGIN) {
      tree = tree.filter((each) => each !== actor);
      for (const child of tree) if (child.parent === actor.pid) child.parent = LOGIN;
    }
  }
  return tree;
}

test('stand-ins let every process inherit its session, and their end gives the saved tree', async () => {
  const step = fc.tuple(fc.constantFrom('fork', 'fork', 'setsid', 'exit'), fc.nat(50));
  await fc.assert(
    fc.property(fc.array(step, { minLength: 10, maxLength: 40 }), (steps) => {
      const saved = treeAfter(steps);
      const forked = new Map();
      for (const each of withStandIns(saved)) {
        expect(forked.has(each.pid)).toBe(false);
        if (each.pid > 1) expect([each.pid, forked.get(each.parent).session]).toContain(each.session);
        forked.set(each.pid, each);
      }
      const left = [...forked.values()]
        .filter(({ isStandIn }) => !isStandIn)
        .map((each) => (forked.get(each.parent)?.isStandIn ? { ...each, parent: LOGIN } : each));
      expect(left.sort((a, b) => a.pid - b.pid)).toEqual(saved);
    }),
    { numRuns: 300 },
  );
});
