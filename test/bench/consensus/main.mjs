// Consensus, locks and multicast among three processes against etcd, Redis, NATS and a bare quorum, all over mutual TLS
// and on the same disk; failover; membership in virtual time; the cost of sensing.
import { GroupOrder } from '@drvs/drvmm-core';
import { startNats } from '../peers/nats.mjs';
import { startQuorum } from '../peers/quorum.mjs';
import { startEtcd } from '../support/etcd.mjs';
import { startRedis } from '../support/redis.mjs';
import { awaited, CALLERS, compare, runParts, withServers } from '../support/rounds.mjs';
import { Cluster } from './cluster.mjs';
import { measureEndurance, measureFailover } from './failover.mjs';
import { startGroup } from './group.mjs';

const VALUE = Buffer.alloc(64, 7);
const KEYS = Array.from({ length: CALLERS }, (_, lane) => `k${lane}`);
const BARE = 'bare quorum';

const putOf = (cluster) => awaited((lane) => cluster.put(KEYS[lane], VALUE));
const lockOf = (cluster) => awaited((lane) => cluster.lockAndUnlock(KEYS[lane]));

/** By a client outside the three, as etcd's are. */
function durable(report, authority) {
  const starts = {
    cluster: () => Cluster.start(authority, { isDurable: true }),
    etcd: () => startEtcd(authority),
  };
  return withServers(starts, async ({ cluster, etcd }, pids) => {
    const leader = await etcd?.leader();
    const theirs = (method) => ({
      etcd: etcd && awaited((lane) => etcd.call(leader, method, { key: KEYS[lane], value: VALUE })),
    });
    const read = (isLeaseEnough) => awaited(() => cluster.get(KEYS[0], isLeaseEnough));
    for (const [name, ours, peers, wanted] of [
      [
        'put with fsync',
        putOf(cluster),
        theirs('put'),
        { rate: { etcd: 2.5 }, free: { etcd: 0.75 }, pinned: { etcd: 0.75 } },
      ],
      ['linearizable read', read(false), theirs('range'), { pinned: { etcd: 0.5 } }],
      ['read by lease', read(true), theirs('range'), { pinned: { etcd: null } }],
      [
        'durable lock and unlock',
        lockOf(cluster),
        { 'own put': putOf(cluster) },
        { rate: { 'own put': null }, free: { 'own put': null }, pinned: { 'own put': 2.2 } },
      ],
    ])
      await compare(report, { name, ours, peers, wanted, pids });
  });
}

function quorum(report, authority) {
  const starts = {
    cluster: () => Cluster.start(authority, { isDurable: true, isLeader: true }),
    bare: () => startQuorum(authority, { isDurable: true }),
  };
  const wanted = { rate: { [BARE]: 0.2 }, free: { [BARE]: null }, pinned: { [BARE]: 1.7 } };
  return withServers(starts, ({ cluster, bare }, pids) =>
    compare(report, {
      name: 'put with fsync at the leader',
      ours: putOf(cluster),
      peers: { [BARE]: bare.call },
      wanted,
      pids,
    }),
  );
}

/** Three replicas that share the cores with their compilers reach their speed after some seconds. */
const LOCK_WARM_UPS = 16;

async function lock(report, authority) {
  for (const [where, isLeader, wanted] of [
    ['at the leader', true, { rate: { Redis: 0.5 }, free: { Redis: null }, pinned: { Redis: 2 } }],
    ['by a fourth node', false, { rate: { Redis: null }, pinned: { Redis: null } }],
  ]) {
    const starts = {
      cluster: () => Cluster.start(authority, { isDurable: false, isLeader }),
      redis: () => startRedis(authority),
    };
    await withServers(starts, ({ cluster, redis }, pids) => {
      const theirs = awaited(async (lane) => {
        await redis.client.set(KEYS[lane], '1', 'PX', 10_000, 'NX');
        await redis.client.del(KEYS[lane]);
      });
      const name = `lock and unlock in memory ${where}`;
      return compare(report, {
        name,
        ours: lockOf(cluster),
        peers: { Redis: redis && theirs },
        leastWarmUps: isLeader ? LOCK_WARM_UPS : 0,
        wanted,
        pids,
      });
    });
  }
}

function multicast(report, authority) {
  const starts = {
    nats: () => startNats(authority),
    bare: () => startQuorum(authority, { isDurable: false }),
    group: () => startGroup(authority),
  };
  return withServers(starts, async ({ group, bare, nats }, pids) => {
    const peers = { [BARE]: bare.call, NATS: nats?.call };
    for (const [name, order, wanted] of [
      [
        'multicast in total order',
        GroupOrder.Total,
        { rate: { [BARE]: 0.25, NATS: 1 }, free: { [BARE]: null }, pinned: { [BARE]: 1.7 } },
      ],
      ['safe multicast', GroupOrder.Safe, { pinned: { [BARE]: null } }],
    ])
      await compare(report, { name, ours: group.multicast(order), peers, wanted, pids });
  });
}

// Loaded late: from then on modules come from their sources.
const membership = async (report) => (await import('./membership.mjs')).measureMembership(report);
const sensing = async (report) => (await import('./membership.mjs')).measureSensing(report);

await runParts({
  durable,
  quorum,
  lock,
  multicast,
  failover: measureFailover,
  endurance: measureEndurance,
  membership,
  sensing,
});
