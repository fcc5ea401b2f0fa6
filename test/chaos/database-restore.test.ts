import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from '@jest/globals';
import { newApiToken } from '../../apps/api/src/platform/access/secrets.js';
import { labTest } from '../support/lab.js';
import { Site, soon } from '../support/site.js';
import { sql } from '../support/sql.js';

const TIMEOUT_MS = 400_000;
let site: Site;
afterEach(() => site.stop(), TIMEOUT_MS);

labTest(
  'DRVMs that were created, moved, resized or re-keyed after the dump come back whole',
  async () => {
    site = await Site.start('a', 'b');
    await Promise.all([
      site.create('moved', ['a']),
      site.create('grown', ['a']),
      site.create('restarted', ['b']),
    ]);
    const restore = await site.dump();

    await site.startNode('c');
    await site.rest('POST', 'tenants', { name: 'biology' });
    const [young, junk] = await Promise.all([
      site.create('young', ['a', 'c'], { tenant: 'biology' }),
      site.create('junk', ['c']),
      site.operate('PATCH', 'drvms/moved', { nodes: { add: ['b'], remove: ['a'] } }),
      site.operate('PATCH', 'drvms/grown', { memoryMiB: 384, diskGiB: 2 }),
      site.operate('POST', 'drvms/restarted/stop').then(() => site.operate('POST', 'drvms/restarted/start')),
    ]);
    await site.rest('POST', 'drvms/grown/rotate-keys');
    await site.operate('POST', 'drvms/grown/stop');
    await site.write('moved', 'written after the move');
    const sleepers = [
      await site.sleeper('young', 'c'),
      await site.sleeper('moved'),
      await site.sleeper('restarted'),
    ];

    await restore();
    await site.untilQuarantined('grown a newer', 'moved b newer', 'young a unknown');
    await soon('the alert', async () =>
      JSON.stringify(await site.rest('GET', 'alerts')).includes('quarantined-data'),
    );
    await expect(site.rest('DELETE', 'drvms/grown')).rejects.toThrow(/quarantine adopt grown/);
    await expect(site.rest('POST', 'quarantine/young/adopt', {})).rejects.toThrow(/also has slices on c/);
    const { token } = await site.rest<{ token: string }>('POST', 'tokens', {
      name: 'dean',
      role: 'tenant-admin',
      tenant: 'physics',
    });
    await expect(site.rest('GET', 'quarantine', undefined, token)).rejects.toThrow(/NotAllowed/);
    for (const action of ['adopt', 'purge'])
      await expect(site.rest('POST', `quarantine/grown/${action}`, {}, token)).rejects.toThrow(/NotAllowed/);

    await site.killAgent('c');
    await site.startNode('c');
    await site.untilQuarantined(
      'grown a newer',
      'junk c unknown',
      'moved b newer',
      'young a unknown',
      'young c unknown',
    );
    await expect(site.rest('POST', 'quarantine/young/adopt', {})).rejects.toThrow(/department biology/);
    await site.rest('POST', 'tenants', { name: 'biology' });
    expect(existsSync(site.folderOf('c', junk))).toBe(true);
    expect(await site.drvs('quarantine purge junk --yes')).toMatchObject({ code: 0 });
    expect(existsSync(site.folderOf('c', junk))).toBe(false);
    const { stdout } = await site.drvs('quarantine adopt --all');
    expect(String(stdout)).toBe(
      'grown (physics) adopted on a\nmoved (physics) adopted on b\nyoung (biology) adopted on a, c\n',
    );

    expect(await site.read('moved')).toBe('written after the move');
    expect(await site.drvm('grown')).toMatchObject({
      state: 'stopped',
      nodes: [{ memoryMiB: 384, diskGiB: 2 }],
    });
    await site.operate('POST', 'drvms/grown/start');
    await site.operate('PATCH', 'drvms/young', { nodes: { add: ['b'], remove: ['a'] } });
    await site.rest('POST', 'drvms/young/rotate-keys');
    for (const name of ['grown', 'young', 'restarted']) expect(await site.read(name)).toBe(name);
    for (const lives of sleepers) expect(await lives()).toBe(true);
    await site.operate('DELETE', 'drvms/young');
    for (const node of ['a', 'b', 'c']) expect(existsSync(site.folderOf(node, young))).toBe(false);
    await site.untilQuarantined();
  },
  TIMEOUT_MS,
);

labTest(
  'a failover after the dump, and a deletion made while the node with the files is away, lose nothing',
  async () => {
    site = await Site.start('a', 'b', 'c');
    const [{ nodes }] = await Promise.all([
      site.create('lab', ['a', 'b', 'c'], { replicas: 2 }),
      site.create('moved', ['a']),
    ]);
    const primary = nodes.find(({ isHome }) => isHome)!.node;
    await site.untilProtected('lab');
    const restore = await site.dump();

    await site.operate('PATCH', 'drvms/moved', { nodes: { add: ['b'], remove: ['a'] } });
    await site.stopNode(primary);
    await soon('a write after the failover', () => site.write('lab', 'written after the failover'));
    await site.operate('POST', 'drvms/lab/stop');
    await site.killAgent('b');
    await restore();
    await site.startNode(primary);
    await site.untilDown('b');
    await soon('the deletion', () => site.operate('DELETE', 'drvms/moved').then(() => true));
    await site.startNode('b');

    await site.untilQuarantined('moved b unknown');
    const query = 'mutation { adoptQuarantined(drvm: "moved", name: "found") { nodes warnings } }';
    expect(await site.rest('POST', '/graphql', { query })).toEqual({
      data: { adoptQuarantined: { nodes: ['b'], warnings: [] } },
    });
    expect(await site.read('found')).toBe('moved');
    expect(await site.read('lab')).toBe('written after the failover');
  },
  TIMEOUT_MS,
);

/** @returns the token of a new member of physics */
async function addMember(name) {
  const { id, token, hash } = newApiToken();
  await sql(
    site.databaseUrl,
    `WITH person AS (INSERT INTO app_user (id, name, role, tenant_id, password_hash)
       SELECT gen_random_uuid(), '${name}', 'member', id, '' FROM tenant RETURNING *)
     INSERT INTO api_token (id, hash, name, role, tenant_id, created_by_id)
       SELECT '${id}', '${hash}', name, role, tenant_id, id FROM person`,
  );
  return token;
}

async function untilNodeHasSpecs(node) {
  await soon(`${node} has its specs`, async () =>
    (await sql(site.databaseUrl, 'SELECT drvm_id, spec_generation FROM slice')).every(
      ({ drvm_id, spec_generation }) =>
        readFileSync(join(site.folderOf(node, { id: drvm_id }), 'spec.json'), 'utf8').includes(
          spec_generation,
        ),
    ),
  );
}

test(
  'access that was withdrawn after the backup stays closed, and a lease that was extended deletes nothing',
  async () => {
    site = await Site.start('a');
    const tokens = {};
    for (const name of ['ana', 'bruno', 'carla', 'dora']) tokens[name] = await addMember(name);
    await site.rest('POST', 'groups', { name: 'tutors', tenant: 'physics', members: ['carla'] });
    const [leased] = await Promise.all([
      site.create('leased', ['a']),
      site.create('open', ['a']),
      site.create('shared', ['a'], { owner: 'ana' }),
    ]);
    for (const grantee of ['bruno', 'group:tutors', 'dora'])
      await site.rest('PUT', `drvms/shared/shares/${grantee}`, { access: 'use' });
    await site.rest('PUT', 'drvms/leased/lease', { forSeconds: 3_600, keepSeconds: 3_600 });
    await Promise.all(['leased', 'open'].map((name) => site.operate('POST', `drvms/${name}/stop`)));
    const readers = async (drvm) => {
      const reads = Object.entries(tokens).map(([name, token]) =>
        site.rest('GET', `drvms/${drvm}/runs`, undefined, token).then(
          () => [name],
          ({ message }) => expect(message).toMatch(/NotAllowed|NotFound/) ?? [],
        ),
      );
      return (await Promise.all(reads)).flat();
    };
    const isHeld = async () => (await site.rest('GET', 'recovery')).restoredAt !== null;

    // Only the node can tell that these files of the database are out of date.
    const restoreFiles = await site.copyDatabase();
    await site.rest('POST', 'drvms/leased/lease/extend', { bySeconds: 86_400 });
    await untilNodeHasSpecs('a');
    expect(await isHeld()).toBe(false);
    await restoreFiles();
    await soon('the hold', isHeld);
    await untilNodeHasSpecs('a');
    await site.untilQuarantined();
    await sql(
      site.databaseUrl,
      `UPDATE lease SET state = 'ended', starts_at = '2020-01-01', ends_at = '2020-02-01', ended_at = '2020-02-01'`,
    );

    const restore = await site.dump();
    await site.rest('POST', 'drvms/leased/lease/extend', { bySeconds: 86_400 });
    await site.rest('PUT', 'drvms/open/owner', { owner: 'ana' });
    await site.rest('DELETE', 'drvms/shared/shares/bruno');
    await site.rest('PATCH', 'groups/tutors', { remove: ['carla'] });
    await untilNodeHasSpecs('a');
    await site.killAgent('a');
    await restore();
    await expect(site.rest('GET', 'drvms', undefined, tokens.ana)).rejects.toThrow(/on hold/);
    // The DRVMs must stay closed also to a token that is issued during the hold.
    await sql(site.databaseUrl, 'UPDATE api_token SET is_held = false');
    expect(await readers('leased')).toEqual([]);
    await site.startNode('a');
    await site.untilQuarantined('open a newer', 'shared a newer');
    await soon('the unchanged DRVM opens', async () => (await readers('leased')).length === 4);
    expect([await readers('open'), await readers('shared')]).toEqual([[], []]);

    const { stdout } = await site.drvs('quarantine adopt --all');
    expect(String(stdout).match(/(?<=warning: )[^,]*/g)).toEqual([
      'it is private',
      'its share with bruno (use) may have been withdrawn',
      'its share with group:tutors (use) may have been withdrawn',
    ]);
    expect([await readers('open'), await readers('shared')]).toEqual([['ana'], ['ana', 'dora']]);

    expect(String((await site.drvs('recovery status')).stdout)).toContain('the lease of physics~leased');
    expect(await site.drvs('recovery confirm --yes')).toMatchObject({ code: 0 });
    expect(await isHeld()).toBe(false);
    await site.rest('POST', 'drvms/leased/lease/extend', { bySeconds: 86_400 });
    await site.operate('POST', 'drvms/leased/start');
    expect(await site.read('leased')).toBe(leased.name);
  },
  TIMEOUT_MS,
);
