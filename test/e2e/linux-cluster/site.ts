// What tasks see of their slice and of the site.
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { operate, putFile } from '../../support/drvm-files.js';
import { words } from '../../support/stack.js';
import { drvm, exitOf, prints, SLOW_MS, sh, stack, start, succeeded, until } from './lab.js';

jest.setTimeout(SLOW_MS);

const ROUTE = 'tenants/fisica/site-access';
const move = (pid, to) => operate(stack, 'POST', `drvms/lab/processes/${pid}/migrate`, { to });
/** A busy agent gets a change with its next report. */
const untilTasksSee = (script) =>
  until(script, async () => (await exitOf((await start(script, { node: 'node1' })).pid)).exitCode === 0);

export function siteTests() {
  let folder: string;
  beforeAll(() => {
    folder = mkdtempSync('/opt/drvs test-');
    chmodSync(folder, 0o777);
  });
  afterAll(async () => {
    await stack.rest('PATCH', ROUTE, { folders: [], outbound: [], proxy: null });
    rmSync(folder, { recursive: true });
  });

  test("a task sees its slice's CPUs and memory, and its own setting wins", async () => {
    const script = `nproc; getconf _NPROCESSORS_ONLN; grep -c ^processor /proc/cpuinfo; echo $GOMAXPROCS
      awk '/^MemTotal/ { print $2 / 1024 }' /proc/meminfo`;
    const { memoryMiB } = (await drvm()).nodes.find(({ node }) => node === 'node1');
    expect(await sh(script)).toEqual(succeeded(`1\n1\n1\n1\n${memoryMiB - 160}\n`));
    const { pid } = await start('test $(nproc) = 7', { env: { OMP_NUM_THREADS: '7' } });
    expect(await exitOf(pid)).toMatchObject({ exitCode: 0 });
  });

  test('df shows the limit and usage of /home, and other file systems as they are', async () => {
    const limitMiB = (await drvm()).nodes.reduce((sum, { diskGiB }) => sum + 1_024 * diskGiB, 0);
    const { stdout } = await sh(
      'df -m --output=size,used . | tail -n 1; df -k --output=size /dev | tail -n 1',
    );
    const [size, used, other] = stdout.trim().split(/\s+/).map(Number);
    expect([size, other]).toEqual([limitMiB, 24_576]);
    expect(used).toBeLessThan(size / 2);
  });

  test('a folder is refused if it is missing, a link, private, or the system’s', async () => {
    symlinkSync(stack.data, `${folder}/link`);
    mkdirSync(`${folder}/private`, { mode: 0o700 });
    mkdirSync(`${folder}/public`, { mode: 0o755 });
    for (const [path, cause] of [
      [`${folder}/missing`, /node\d: .*no such folder/],
      [`${folder}/link/pool`, /symbolic link/],
      [`${folder}/private`, /not every user/],
      [`${folder}/public:rw`, /not every user may write/],
      ['/etc:rw', /belongs to the system/],
      ['/etc/ssh', /belongs to the system/],
      ['/opt/../etc', /absolute path/],
      ['/', /absolute path/],
    ])
      expect((await stack.rest('PATCH', ROUTE, { folders: [path] })).body.detail).toMatch(cause);
    const { token } = (
      await stack.rest('POST', 'tokens', { name: 'head', tenant: 'fisica', role: 'tenant-admin' })
    ).body;
    expect((await stack.rest('PATCH', ROUTE, { folders: [folder] }, token)).status).toBe(403);
    expect((await stack.rest('GET', ROUTE, undefined, token)).body.folders).toEqual([]);
  });

  test('a folder is read-only, and a task keeps it and its open files through a move, also once it is withdrawn', async () => {
    writeFileSync(`${folder}/data`, 'original\n');
    await stack.json('folder', 'add', `${folder}/`, '--tenant', 'fisica');
    await untilTasksSee(`test -e '${folder}/data'`);
    const script = `cd '${folder}'; exec 3<data 4</proc/meminfo; echo ready
      until test -e /home/site.go; do sleep 0.1; done; cat - data <&3; head -c 9 <&4; touch new 2>&1`;
    const { pid } = await start(script, { node: 'node1' });
    await prints(pid, 'ready');
    await stack.json('folder', 'remove', folder, '--tenant', 'fisica');
    await untilTasksSee(`test ! -e '${folder}/data'`);
    expect(await move(pid, 'node2')).toMatchObject({ error: null });

    writeFileSync(`${folder}/next`, 'replaced\n');
    renameSync(`${folder}/next`, `${folder}/data`);
    expect((await move(pid, 'node3')).error?.message).toContain('data was removed or replaced by the site');
    await putFile(stack, 'lab', '/home/site.go', '');
    await exitOf(pid);
    expect(await stack.printed('lab', pid)).toMatch(
      /^ready\noriginal\nreplaced\nMemTotal:.*Read-only file system\n$/,
    );
  });

  test('a task writes a writable folder through a move, and stays while it has a lock or a FIFO there', async () => {
    await stack.json('folder', 'add', folder, '--writable', '--tenant', 'fisica');
    await untilTasksSee(`test -w '${folder}'`);
    const script = `at() { echo $1; until test -e /home/$1.go; do sleep 0.1; done; }
      cd '${folder}'; exec 3>result 4>lock; echo one >&3; flock 4; at lock
      exec 4<.; flock 4; at folder
      mkfifo fifo; exec 4<>fifo; at fifo
      exec 4>&-; at plain; echo two >&3; cp result copy`;
    const { pid } = await start(script, { node: 'node1' });
    for (const stage of ['lock', 'folder', 'fifo', 'plain']) {
      await prints(pid, stage);
      const { error } = await move(pid, 'node2');
      if (stage === 'plain') expect(error).toBeNull();
      else
        expect(error.message).toContain(
          `it uses ${stage === 'folder' ? folder : `${folder}/${stage}`} as a lock`,
        );
      await putFile(stack, 'lab', `/home/${stage}.go`, '');
    }
    await exitOf(pid);
    expect(readFileSync(`${folder}/copy`, 'utf8')).toBe('one\ntwo\n');
    expect((await stack.json('folder', 'remove', folder, '--tenant', 'fisica')).folders).toEqual([]);
  });

  test("tasks get their department's proxy, and the DRVM shows its grant", async () => {
    const proxy = 'http://192.0.2.7:3128';
    await stack.json(...words(`tenant network fisica --outbound 192.0.2.7/32 --proxy ${proxy}`));
    await untilTasksSee(`test "$https_proxy $HTTP_PROXY" = '${proxy} ${proxy}'`);
    expect((await stack.rest('GET', 'drvms/lab/network')).body).toMatchObject({
      outbound: [],
      tenantOutbound: ['192.0.2.7/32'],
    });
    const reset =
      'mutation { setSiteAccess(tenant: "fisica", access: { outbound: [], proxy: null }) { outbound proxy } }';
    expect((await stack.graphql(reset)).data).toEqual({ setSiteAccess: { outbound: [], proxy: null } });
    await untilTasksSee('test -z "$https_proxy"');
  });
}
