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
import { testWith } from '../support/requirements.js';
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

testWith('ansible')(
  'an old kernel, a name for an address, a missing package and a missing backup repository are named before any change',
  () => {
    const python = join(folder, 'old-python');
    writeFileSync(python, '#!/bin/sh\nexec setarch --uname-2.6 /usr/bin/python3 "$@"\n', { mode: 0o755 });
    const vars = { ansible_connection: 'local', ansible_become: false, ansible_python_interpreter: python };
    const children = {
      drvs_server: { hosts: { head: { drvs_address: '127.0.0.1' } } },
      drvs_nodes: { hosts: { node1: { drvs_address: 'node1.example.org' } } },
    };
    const inventory = join(folder, 'inventory.json');
    writeFileSync(inventory, JSON.stringify({ all: { vars: { ...vars, drvs_packages: folder }, children } }));
    const { status, output } = run('ansible-playbook', '-i', inventory, '--tags', 'always', 'site.yml');
    expect(status).toBe(2);
    expect(output).toMatch(/node1 runs Linux 2\.6\.\S+, and a node needs 5\.12 or later/);
    expect(output).toContain('node1 has the address "node1.example.org". Set its drvs_address');
    expect(output).toMatch(/has 0 packages drvs-server for \w+, which head needs/);
    expect(output).toContain('The inventory names no place for backups. Set drvs_backup_repository');
    expect(output).not.toContain('head runs Linux');
  },
);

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
