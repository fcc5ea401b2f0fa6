import { expect, test } from '@jest/globals';
import { idMappings } from './id-mappings.js';
import { parseAccount } from './site-accounts.js';

test('an account keeps the groups of people, and loses those of the system', () => {
  const groups = ['users:x:100', 'disk:x:6', 'root:x:0', 'optics:x:70000', ''];
  expect(parseAccount('ana', ['ana:x:1500:100:Ana:/nfs/ana:/bin/bash', ...groups])).toEqual({
    name: 'ana',
    uid: 1500,
    gid: 100,
    home: '/nfs/ana',
    groups: [
      { name: 'users', gid: 100 },
      { name: 'optics', gid: 70000 },
    ],
  });
});

test('a low gid of the directory is kept, unless the node has a group with it', () => {
  const lines = [
    'Ana:x:1500:513::/a:/bin/sh',
    '513:x:513',
    '998:x:998',
    'domain users:x:513',
    'docker:x:998',
  ];
  expect(parseAccount('Ana', lines, [998]).groups).toEqual([{ name: 'domain users', gid: 513 }]);
  expect(() => parseAccount('Ana', lines, [513])).toThrow('system account');
});

test('the map of 512 groups fits a page, and leaves out the system’s ids and the DRVM’s', () => {
  const first = 2 ** 28;
  const gids = [2_000, 70_000, 1_234_400_000].flatMap((from) =>
    Array.from({ length: 170 }, (_, nth) => from + 7 * nth),
  );
  const own = new Map([...[100, 513, ...gids].map((gid) => [gid, gid] as const), [1_000, first + 1_000]]);
  const same = idMappings(first, own).filter(({ containerID, hostID }) => containerID === hostID);
  expect(same.map(({ hostID, size }) => [hostID, hostID + size - 1])).toEqual([
    [100, 100],
    [513, 513],
    [2_000, 3_183],
    [70_000, 71_183],
    [1_234_400_000, 1_234_401_183],
  ]);
  expect(idMappings(first, own)).toHaveLength(11);
});

test.each([
  ['ana:x:0:1500::/root:/bin/sh', 'system account'],
  ['ana:x:999:1500::/a:/bin/sh', 'system account'],
  ['ana:x:65534:1500::/a:/bin/sh', 'system account'],
  ['ana:x:1500:0::/a:/bin/sh', 'system account'],
  ['ana:x:4294967295:1500::/a:/bin/sh', 'system account'],
  ['Ana:x:1500:1500::/a:/bin/sh', 'does not know'],
  ['', 'does not know'],
  ['ana:x:1500:1500::/a:/usr/sbin/nologin', 'forbids logins'],
  ['ana:x:1500:1500:::/bin/sh', 'no home'],
])('%s is refused', (line, reason) => {
  expect(() => parseAccount('ana', [line])).toThrow(reason);
});

test('the site’s ids map to themselves, and all others stay in the DRVM’s range', () => {
  const flat = (own) => idMappings(1_000_000, new Map(own)).map(Object.values);
  expect(flat([])).toEqual([[0, 1_000_000, 65_536]]);
  expect(
    flat([
      [70_000, 70_000],
      [1_000, 1_000],
      [1_001, 1_001_000],
    ]),
  ).toEqual([
    [0, 1_000_000, 1_000],
    [1_000, 1_000, 1],
    [1_001, 1_001_000, 1],
    [1_002, 1_001_002, 64_534],
    [70_000, 70_000, 1],
  ]);
});
