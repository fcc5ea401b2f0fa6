import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import pg from 'pg';
import { until } from '../../../../../test/support/cluster.js';
import { startPostgres, type TestPostgres } from '../../../../../test/support/postgres.js';
import { sql } from '../../../../../test/support/sql.js';
import type { Config } from '../config/config.js';
import { LedgerSession } from './ledger-session.js';

let postgres: TestPostgres;
let databaseUrl: string;
const sessions: LedgerSession[] = [];

beforeAll(async () => {
  postgres = await startPostgres();
  databaseUrl = await postgres.createDatabase();
});
afterAll(async () => postgres?.stop());
afterEach(async () => {
  for (const session of sessions.splice(0)) await session.onApplicationShutdown();
});

async function open(url = databaseUrl): Promise<LedgerSession> {
  const session = new LedgerSession({ databaseUrl: url } as Config);
  await session.onModuleInit();
  sessions.push(session);
  return session;
}

it('ends also while its connection is lost', async () => {
  const session = await open();
  const client = new pg.Client({ connectionString: databaseUrl });
  await client.connect();
  await client.query(
    `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'drvs-session'`,
  );
  await client.end();
  await new Promise((resolve) => setTimeout(resolve, 100));
  await session.onApplicationShutdown();
}, 10_000);

describe('after a lost connection', () => {
  const endHolder = () =>
    sql(
      databaseUrl,
      `SELECT pg_terminate_backend(pid, 60000) FROM pg_locks JOIN pg_database d ON d.oid = database
      WHERE locktype = 'advisory' AND datname = current_database()`,
    );

  it('only the process that took the lock meanwhile leads', async () => {
    const [one, other] = [await open(), await open()];
    expect(await one.lead('watch')).toBe(true);
    await endHolder();
    expect([await other.lead('watch'), await one.lead('watch')]).toEqual([true, false]);
    await until('it has reconnected', () => one.tryLock('other'));
    expect([await other.lead('watch'), await one.lead('watch')]).toEqual([true, false]);
    await other.unlock('watch');
    expect(await one.lead('watch')).toBe(true);
  });

  it('work is aborted, and does not start again here until it has', async () => {
    const session = await open();
    const [begun, finish] = [Promise.withResolvers<AbortSignal>(), Promise.withResolvers<void>()];
    const working = session.alone('job', (signal) => {
      begun.resolve(signal);
      return finish.promise;
    });
    const signal = await begun.promise;
    await endHolder();
    await until('it has reconnected', () => session.tryLock('another'));
    expect(signal.aborted).toBe(true);
    expect(await session.alone('job', async () => undefined)).toBe(false);
    finish.resolve();
    await working;
    expect(await session.alone('job', async () => undefined)).toBe(true);
  });

  it('that neither end notices, the leader steps down and the server frees its lock', async () => {
    const url = new URL(databaseUrl);
    const target = { host: url.hostname, port: Number(url.port || 5432) };
    const sockets = [];
    const proxy = createServer((near) => {
      const far = connect(target);
      for (const socket of [near, far]) sockets.push(socket.on('error', () => undefined));
      near.pipe(far).pipe(near);
    }).listen(0, '127.0.0.1');
    await once(proxy, 'listening');
    url.host = `127.0.0.1:${proxy.address().port}`;
    try {
      const [one, other] = [await open(url.href), await open()];
      expect(await one.lead('silent')).toBe(true);
      const held = one.whileHeld('silent');
      for (const socket of sockets) socket.unpipe();
      await until('the other leads', () => other.lead('silent'), 100_000);
      expect(held.aborted).toBe(true);
      expect(await one.lead('silent')).toBe(false);
    } finally {
      proxy.close();
      for (const socket of sockets) socket.destroy();
    }
  }, 120_000);
});

describe('the locks of a session', () => {
  it('are had by one process, and by one in that process', async () => {
    const [one, other] = [await open(), await open()];
    expect(await Promise.all([one.tryLock('a'), one.tryLock('a')])).toEqual([true, false]);
    expect(await one.tryLock('a')).toBe(false);
    expect(await other.tryLock('a')).toBe(false);
    expect(await one.tryLock('b')).toBe(true);
    await one.unlock('a');
    expect(await other.tryLock('a')).toBe(true);
  });

  it('are taken and released hundreds at a time', async () => {
    const [one, other] = [await open(), await open()];
    const names = Array.from({ length: 300 }, (_, n) => `lock ${n}`);
    const all = (session: LedgerSession) => Promise.all(names.map((name) => session.tryLock(name)));
    expect(new Set(await all(one))).toEqual(new Set([true]));
    expect(new Set(await all(other))).toEqual(new Set([false]));
    await Promise.all(names.map((name) => one.unlock(name)));
    expect(new Set(await all(other))).toEqual(new Set([true]));
  });

  it('are kept by who leads, until it unlocks or ends', async () => {
    const [one, other] = [await open(), await open()];
    expect([await one.lead('a'), await one.lead('a'), await other.lead('a')]).toEqual([true, true, false]);
    await one.unlock('a');
    expect([await other.lead('a'), await one.lead('a')]).toEqual([true, false]);
    await other.onApplicationShutdown();
    await until('the server has ended that session', () => one.lead('a'));
  });

  it('let work be done once at a time, and are free after it, also when it fails', async () => {
    const [one, other] = [await open(), await open()];
    const done: string[] = [];
    const [begun, held] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const working = one.alone('work', () => {
      begun.resolve();
      return held.promise;
    });
    await begun.promise;
    expect(await one.alone('work', async () => void done.push('again'))).toBe(false);
    expect(await other.alone('work', async () => void done.push('elsewhere'))).toBe(false);
    held.resolve();
    expect(await working).toBe(true);
    await expect(one.alone('work', () => Promise.reject(new Error('it broke')))).rejects.toThrow('it broke');
    expect(await other.alone('work', async () => void done.push('after'))).toBe(true);
    expect(done).toEqual(['after']);
  });
});
