// What happens when a leader dies, and that nothing happens while it is merely busy.
import { spawn } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { startEtcd } from '../support/etcd.mjs';
import { awaited, CALLERS, drive, withServers } from '../support/rounds.mjs';
import { Cluster } from './cluster.mjs';

const FAILOVERS = 7;
/** For a replica that has come back to catch up. */
const SETTLE_MS = 300;
const BUSY_MS = 60_000;
const ETCD_TIMING = {
  heartbeatMs: 100,
  electionTimeoutMinMs: 1_000,
  electionTimeoutMaxMs: 2_000,
  clockDriftMax: 0.05,
};
const VALUE = Buffer.alloc(64, 7);

/** From the death of the leader to the first put that was begun after it and is confirmed, in ms. */
async function failover({ leader, kill, put, restart }) {
  let at = await leader();
  for (; at === null; at = await leader()) await sleep(50);
  await put(at);
  const fromMs = performance.now();
  await kill(at);
  await put(at);
  const tookMs = performance.now() - fromMs;
  await restart(at);
  await sleep(SETTLE_MS);
  return tookMs;
}

const oursOf = (cluster) => ({
  leader: async () => (await cluster.status()).leader,
  kill: (at) => cluster.kill(at),
  put: () => cluster.put('k', VALUE),
  restart: (at) => cluster.restart(at),
});

function theirsOf(etcd) {
  // As patient as our session is.
  const tryPut = (at) => etcd.call(at, 'put', { key: 'k', value: VALUE }, 100).catch(() => null);
  return {
    leader: () => etcd.leader(),
    kill: (at) => etcd.kill(at),
    // At the two others in turn, as a client that notices at once that one is gone.
    async put(gone) {
      for (let turn = 0; (await tryPut((gone + 1 + (turn % 2)) % 3)) === null; turn++) await sleep(10);
    },
    async restart(at) {
      etcd.restart(at);
      while ((await tryPut(at)) === null) await sleep(100);
    },
  };
}

export function measureFailover(report, authority) {
  const starts = {
    usual: () => Cluster.start(authority, { isDurable: true }),
    patient: () => Cluster.start(authority, { isDurable: true, timing: ETCD_TIMING }),
    etcd: () => startEtcd(authority),
  };
  return withServers(starts, async ({ usual, patient, etcd }) => {
    const times = { usual: [], patient: [], etcd: etcd && [] };
    for (let round = 0; round < FAILOVERS; round++) {
      times.usual.push(await failover(oursOf(usual)));
      times.patient.push(await failover(oursOf(patient)));
      times.etcd?.push(await failover(theirsOf(etcd)));
    }
    // Timeouts are random, so rounds are not pairs: equal ranks are compared, the medians among them.
    for (const values of Object.values(times)) values?.sort((a, b) => a - b);
    const name = 'leader killed to next put';
    const row = { unit: 'ms', peer: 'etcd', peers: times.etcd };
    report.add({ ...row, name, ours: times.usual, wanted: etcd && { most: 0.5 } });
    report.add({
      ...row,
      name: `${name}, etcd's timeouts`,
      ours: times.patient,
      wanted: etcd && { most: 1.1 },
    });
    const timeout = { peer: 'election timeout', peers: [ETCD_TIMING.electionTimeoutMinMs] };
    report.add({
      ...row,
      ...timeout,
      name: 'the slowest of these',
      ours: times.patient.slice(-1),
      wanted: { most: 2.2 },
    });
  });
}

/** Writes beside a busy loop on every core. Then all three replicas are killed among the writes, and what they kept is counted. */
export function measureEndurance(report, authority) {
  return withServers(
    { cluster: () => Cluster.start(authority, { isDurable: true }) },
    async ({ cluster }) => {
      const before = await cluster.status();
      const untilMs = Date.now() + BUSY_MS;
      for (let core = 0; core < availableParallelism(); core++)
        spawn(process.execPath, ['-e', `while (Date.now() < ${untilMs});`], { stdio: 'ignore' });
      let acknowledged = 0;
      const write = awaited(() => cluster.add('sum', 1).then(() => acknowledged++));
      while (Date.now() < untilMs) await drive(CALLERS, write);
      const elections = (await cluster.status()).term - before.term;
      const last = drive(CALLERS, write);
      await sleep(50);
      await Promise.all([0, 1, 2].map((at) => cluster.kill(at).then(() => cluster.restart(at))));
      await last;
      const wrong = Math.abs(acknowledged - (await cluster.add('sum', 0)));
      const row = { unit: '', wanted: { most: 0 } };
      report.add({
        ...row,
        name: `elections in ${BUSY_MS / 1000} s of writes at full CPU`,
        ours: [elections],
      });
      report.add({
        ...row,
        name: `lost or doubled of ${acknowledged} writes, all replicas killed`,
        ours: [wrong],
      });
    },
  );
}
