import { hostUidOf } from '@drvs/contracts';
import { expect, test } from '@jest/globals';
import { ownerNamer } from './file-owners.js';

const linux = { number: 1 };
const all = [
  { name: 'ana', uid: 2_000 },
  { name: 'beto', uid: 2_001 },
  { name: 'guest', uid: 2_002, departmentId: 'other' },
];
const people = {
  table: { all },
  groups: { withGid: (gid) => (gid === 10_000 ? { name: 'optics' } : undefined) },
  departmentOf: (user) => all.find(({ name }) => name === user)?.departmentId,
};

test.each([
  [2_000, 1_000, 0o644, { owner: 'ana', group: 'user', isOwn: true, isReadOnly: false }],
  [2_000, 1_000, 0o464, { owner: 'ana', group: 'user', isOwn: true, isReadOnly: true }],
  [2_001, 1_000, 0o755, { owner: 'beto', group: 'user', isOwn: false, isReadOnly: true }],
  [0, 10_000, 0o2770, { owner: 'root', group: 'optics', isOwn: false, isReadOnly: false }],
  [2_002, 10_001, 0o700, { owner: '2002', group: '10001', isOwn: false, isReadOnly: true }],
])(
  'ana sees the file of %i:%i with mode %i by name, unless its owner is of another department',
  (uid, gid, mode, shown) => {
    const withOwner = ownerNamer(people, linux, { user: 'ana', seesAll: false }, 2_000);
    const hostIds = { uid: hostUidOf(linux, uid), gid: hostUidOf(linux, gid) };
    expect(withOwner({ mode, hostIds })).toEqual({ mode, ...shown });
  },
);
