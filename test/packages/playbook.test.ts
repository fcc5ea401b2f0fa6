// What the playbook checks before it changes anything. test/vm/playbook.lab.test.ts installs a cluster with it.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, expect, jest, test } from '@jest/globals';
import { packagesWith } from '../../scripts/package/deb-contents.mjs';
import { describeWith, testWith } from '../support/requirements.js';
import { eventually } from '../support/stack.js';

jest.setTimeout(60_000);

const cwd = join(import.meta.dirname, '../../deploy/ansible');
const folder = mkdtempSync(join(tmpdir(), 'drvs-playbook-'));
afterAll(() => rmSync(folder, { recursive: true }));

function run(program, ...args) {
  const env = { PATH: process.env.PATH, HOME: folder, LC_ALL: 'C.UTF-8' };
  // Ansible refuses the non-blocking pipes that Node makes.
  const script = '"$@" </dev/null >"$HOME/output" 2>&1';
  const { status } = spawnSync('sh', ['-c', script, 'sh', program, ...args], { cwd, env });
  return { status, output: readFileSync(join(folder, 'output'), 'utf8').replaceAll(/\s+/g, ' ') };
}

testWith('ansible')('the playbook passes ansible-lint', () => {
  expect(run('ansible-lint', '--offline', '--profile', 'production', 'site.yml')).toMatchObject({
    status: 0,
  });
});

/** Runs the playbook's checks on this machine. */
function check(vars, children) {
  const inventory = join(folder, 'inventory.json');
  const local = { ansible_connection: 'local', ansible_become: false, drvs_packages: folder };
  writeFileSync(inventory, JSON.stringify({ all: { vars: { ...local, ...vars }, children } }));
  return run('ansible-playbook', '-i', inventory, '--tags', 'always', 'site.yml');
}

testWith('ansible')(
  'an old kernel, a name for an address, a missing package and a missing backup repository are named before any change',
  () => {
    const python = join(folder, 'old-python');
    writeFileSync(python, '#!/bin/sh\nexec setarch --uname-2.6 /usr/bin/python3 "$@"\n', { mode: 0o755 });
    const children = {
      drvs_server: { hosts: { head: { drvs_address: '127.0.0.1' } } },
      drvs_nodes: { hosts: { node1: { drvs_address: 'node1.example.org' } } },
    };
    const { status, output } = check({ ansible_python_interpreter: python }, children);
    expect(status).toBe(2);
    expect(output).toMatch(/node1 runs Linux 2\.6\.\S+, and a node needs 5\.12 or later/);
    expect(output).toContain('node1 has the address "node1.example.org". Set its drvs_address');
    expect(output).toMatch(/has 0 packages drvs-server for \w+, which head needs/);
    expect(output).toContain('The inventory names no place for backups. Set drvs_backup_repository');
    expect(output).not.toContain('head runs Linux');
  },
);

describeWith('ansible')('Several servers', () => {
  const children = {
    drvs_server: { hosts: { head1: { drvs_address: '127.0.0.1' }, head2: { drvs_address: '127.0.0.2' } } },
    drvs_nodes: { hosts: { head1: {} } },
  };

  test('are refused without a quorum or a virtual address, and with the pool or a Redis on one of them', () => {
    const { status, output } = check(
      { drvs_server_settings: { REDIS_URL: 'redis://127.0.0.1:6379' } },
      { ...children, drvs_pool_server: { hosts: { head2: {} } } },
    );
    expect(status).toBe(2);
    expect(output).toContain('Two servers have no quorum once one is lost');
    expect(output).toContain('drvs_virtual_address is "". Set it to a free IPv4 address');
    expect(output).toContain('head2 is a server and exports the pool');
    expect(output).toContain("REDIS_URL names each server's own Redis");
  });

  test("may be two on the site's database, and are refused the address of one of them", () => {
    const drvs_server_settings = { DATABASE_URL: 'postgresql://drvs@db.example.org/drvs' };
    const { output } = check({ drvs_server_settings, drvs_virtual_address: '127.0.0.2' }, children);
    expect(output).toContain('drvs_virtual_address is 127.0.0.2, which a host of the inventory has');
    expect(output).not.toMatch(/quorum|Patroni/);
  });

  test('are refused where the playbook would have to choose between databases', () => {
    const bare = {
      secret: '',
      authority: '',
      database: '',
      uses: 'default',
      interface: 'eth0',
      foreign_files: [],
    };
    const single = { ...bare, secret: 'a', default_version: '15' };
    const member = { ...bare, secret: 'a', database: '1', uses: 'replicated' };
    const cases = [
      [[bare, bare], '', /^$/],
      [[bare, member], '', /^$/],
      [[member, member], 'head1', /^$/],
      [[single, bare], '', /run again with -e drvs_copy_database_from=head1/],
      [[single, bare], 'head2', /run again with -e drvs_copy_database_from=head1/],
      [[single, bare], 'head1', /runs PostgreSQL 15 on port 5432, and the copy needs version 17/],
      [[bare, bare], 'head1', /there is no database to copy/],
      [[single, member], 'head1', /head1 runs on a database of its own, beside the replicated one/],
      [[{ ...single, uses: 'other' }, bare], 'head1', /uses a PostgreSQL of the site/],
      [[member, { ...member, database: '2' }], '', /head1, head2 do not all have the same databases/],
      [[member, { ...member, secret: 'b' }], '', /do not all have the same secret files/],
      [[{ ...bare, foreign_files: ['/etc/default/etcd'] }, bare], '', /would take over that service/],
    ] as const;
    const tasks = cases.map(([[head1, head2], drvs_copy_database_from], nth) => ({
      debug: {
        msg: `case ${nth} <{{ lookup('template', '${cwd}/roles/drvs/templates/servers/state-problems.j2') | default('', true) | trim }}>`,
      },
      vars: {
        drvs_surveys: { head1, head2 },
        drvs_survey: head1,
        drvs_copy_database_from,
        drvs_runs_patroni: true,
        drvs_has_database: Boolean(head1.database || head2.database),
        drvs_postgres_version: 17,
        drvs_database_folder: '/data',
        drvs_servers_folder: '/keys',
      },
    }));
    const playbook = join(folder, 'cases.json');
    writeFileSync(playbook, JSON.stringify([{ hosts: 'head1', gather_facts: false, tasks }]));
    const { output } = run('ansible-playbook', '-i', 'head1,', playbook);
    expect([...output.matchAll(/case \d+ <(.*?)>/g)].map(([, problems]) => problems)).toEqual(
      cases.map(([, , expected]) => expect.stringMatching(expected)),
    );
  });
});

test('a folder with files is refused as a mount point', () => {
  const point = join(folder, 'pool');
  const prepare = () => run('roles/drvs/files/prepare-mount-point.sh', point, 'files:/pool');
  expect(prepare()).toEqual({ status: 0, output: `${point} is free ` });
  mkdirSync(join(point, 'drvms'));
  expect(prepare()).toEqual({
    status: 1,
    output: expect.stringContaining('a mount of files:/pool would hide'),
  });
});

test("a pool or a repository on the database's file system is refused, and so is a pool without quotas", () => {
  const apart = (path) => run('roles/drvs/files/check-apart.sh', path, 'Move it.', '/missing', folder);
  expect(apart('/proc/new')).toEqual({ status: 0, output: '' });
  expect(apart(`${folder}/new/pool`)).toEqual({
    status: 1,
    output: expect.stringContaining(`same file system as ${folder}, and could fill it. Move it.`),
  });
  const quotas = (path) => run('roles/drvs/files/check-quotas.sh', path);
  expect(quotas(folder)).toEqual({ status: 1, output: expect.stringContaining('is not a mount point') });
  expect(quotas('/proc')).toEqual({
    status: 1,
    output: expect.stringContaining('enforces no project quotas'),
  });
});

test("the file server sets the quota that a node asks for, but only for a DRVM's own folder", async () => {
  const pool = join(folder, 'export');
  for (const path of ['quotas/requests', 'quotas/responses', 'drvms/a/home/old', 'drvms/b', 'bin'])
    mkdirSync(join(pool, path), { recursive: true });
  writeFileSync(join(pool, 'drvs-pool.json'), '{}');
  symlinkSync('../a/home', join(pool, 'drvms/b/home'));
  // This kernel may have no quotas. test/vm/playbook.lab.test.ts runs the real programs.
  for (const name of ['setquota', 'chattr', 'lsattr'])
    writeFileSync(join(pool, 'bin', name), `#!/bin/sh\necho ${name} "$@" >>${pool}/calls`, { mode: 0o755 });
  async function ask(path) {
    const node = spawn(join(cwd, 'roles/drvs/files/drvs-pool-quota'), [join(pool, path), '2048', '7'], {
      cwd,
    });
    const ended = Promise.all([once(node, 'exit'), text(node.stderr)]);
    await eventually('it has asked', async () => readdirSync(join(pool, 'quotas/requests')).length > 0);
    run('env', `PATH=${pool}/bin:${process.env.PATH}`, 'roles/drvs/files/drvs-serve-quotas', pool);
    const [[code], error] = await ended;
    return [code, error];
  }
  expect(await ask('drvms/a/home')).toEqual([0, '']);
  for (const path of ['drvms/b/home', 'drvms/a'])
    expect(await ask(path)).toEqual([1, expect.stringContaining('the request is invalid')]);
  expect(readFileSync(join(pool, 'calls'), 'utf8')).toMatch(
    /^setquota -P 7 0 2 0 0 \S+\nlsattr .*\nchattr \+P -p 7 drvms\/a\/home\/old\nchattr \+P -p 7 drvms\/a\/home\n$/,
  );
});

test("the playbook installs what the agent's package recommends", () => {
  const { recommends } = packagesWith({ node: '/bin/node', nodeVersion: '24', version: '1' })['drvs-agent'];
  const [, list] = /drvs_agent_recommends:\n((?: {2}- .*\n)+)/.exec(
    readFileSync(join(cwd, 'roles/drvs/vars/main.yml'), 'utf8'),
  );
  expect(list.match(/\w\S+/g)).toEqual(recommends.split(', '));
});
