import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { operate, succeed } from '../../support/drvm-files.js';
import { digestOf, ociLayout, symlink, tarOf } from '../../support/image-archives.js';
import { labTest } from '../../support/lab.js';
import { scopeOf } from '../../support/linux-host.js';
import { freePort } from '../../support/ports.js';
import { describeWith } from '../../support/requirements.js';
import { words } from '../../support/stack.js';
import { NODES, prints, SLOW_MS, stack, start, until } from './lab.js';

const tenant = 'fisica';
jest.setTimeout(SLOW_MS);

/** They need nodes without a DRVM, and leave them so. */
export const imageTests = () =>
  describeWith(
    'busybox',
    'cc',
    'registry',
    'restic',
  )("with a department's images, which", () => {
    let folder: string;
    let registry: ChildProcess;
    let registryHost: string;
    let layout: ReturnType<typeof ociLayout>;

    const imageOf = async (name: string) => (await stack.rest('GET', `images/${name}`)).body;
    const nodeFolder = (node: string, name = '') => join(stack.data, 'nodes', node, name);
    const listed = (path: string) => (existsSync(path) ? readdirSync(path) : []);
    const storedFiles = () => listed(join(stack.data, 'pool/images')).sort();
    const build = (commands: string[]) =>
      operate(stack, 'POST', 'images/build', { name: 'bad', tenant, from: 'base', commands });
    const pull = (name: string, path: string) =>
      operate(stack, 'POST', 'images/pull', { name, tenant, reference: `${registryHost}/${path}` });
    const set = (key: string, value) => stack.rest('PUT', `settings/${key}`, { value });

    /** `work` fails with this message, and leaves nothing in the pool or on the nodes. */
    async function leavesNothing(work, message) {
      const before = storedFiles();
      expect(await work()).toMatch(message);
      expect(storedFiles()).toEqual(before);
      for (const node of NODES) {
        expect(listed(nodeFolder(node, 'image-work'))).toEqual([]);
        expect(listed(join('/run/drvs', scopeOf(node, nodeFolder(node))))).toEqual([]);
      }
    }

    beforeAll(async () => {
      folder = mkdtempSync(join(tmpdir(), 'drvs-images-'));
      const applets = words('sh cat id ls echo sleep mkdir chmod dd rm wc').map((name) => [
        `bin/${name}`,
        symlink('/bin/busybox'),
      ]);
      const root = await tarOf([
        ['bin/busybox', { content: readFileSync('/bin/busybox'), mode: 0o4755 }],
        ...applets,
      ]);
      layout = ociLayout([root], { config: { Env: ['PATH=/opt/bin:/bin', 'HOME=/root', 'FROM=base'] } });
      for (const [name, content] of Object.entries(layout)) {
        mkdirSync(dirname(join(folder, 'layout', name)), { recursive: true });
        writeFileSync(join(folder, 'layout', name), content);
      }
      registryHost = `127.0.0.1:${await freePort()}`;
      // `validation` lets it accept a manifest with a foreign layer.
      const settings = {
        version: '0.1',
        storage: { filesystem: { rootdirectory: join(folder, 'registry') } },
        http: { addr: registryHost },
        validation: { manifests: { urls: { allow: ['.*'] } } },
      };
      writeFileSync(join(folder, 'registry.yml'), JSON.stringify(settings));
      registry = spawn('docker-registry', ['serve', join(folder, 'registry.yml')], { stdio: 'ignore' });
      await until('the registry serves', async () => (await fetch(`http://${registryHost}/v2/`)).ok);
      await set('images.registries', [`http://${registryHost}`]);
    });

    afterAll(async () => {
      if (registry?.kill('SIGKILL')) await once(registry, 'exit');
      rmSync(folder, { recursive: true, force: true });
    });

    it('are imported, and pulled from a registry, with one copy of equal contents', async () => {
      const base = await stack.json('image', 'import', 'base', join(folder, 'layout'), '--tenant', tenant);
      const push = [
        '--insecure-policy',
        'copy',
        '--dest-tls-verify=false',
        `oci:${join(folder, 'layout')}`,
        `docker://${registryHost}/tools/busybox:1`,
      ];
      execFileSync('skopeo', push, { stdio: 'ignore' });
      expect(await pull('pulled', 'tools/busybox:1')).toMatchObject({ state: 'succeeded' });
      expect(await imageOf('pulled')).toMatchObject({ digest: base.digest, environment: base.environment });
      await leavesNothing(
        async () => (await pull('none', 'tools/busybox:2')).error.message,
        /cannot be pulled.*manifest unknown/,
      );
    });

    it('are refused when an archive or a manifest leads elsewhere', async () => {
      const hostile = join(folder, 'hostile.tar');
      writeFileSync(hostile, await tarOf({ out: symlink(folder), 'out/escaped': '' }));
      await leavesNothing(
        async () => (await stack.drvs('image', 'import', 'bad', hostile, '--tenant', tenant)).stderr,
        /leads through a file or a link/,
      );
      expect(existsSync(join(folder, 'escaped'))).toBe(false);
      const manifest = JSON.parse(
        Object.values(layout).find(
          (file) => typeof file === 'string' && file.includes('"config":{"mediaType"'),
        ),
      );
      const mediaType = 'application/vnd.oci.image.layer.nondistributable.v1.tar';
      manifest.layers.push({
        mediaType,
        digest: digestOf(''),
        size: 1,
        urls: [`http://${registryHost}/elsewhere`],
      });
      const { status } = await fetch(`http://${registryHost}/v2/tools/busybox/manifests/foreign`, {
        method: 'PUT',
        headers: { 'content-type': 'application/vnd.oci.image.manifest.v1+json' },
        body: JSON.stringify(manifest),
      });
      expect(status).toBe(201);
      await leavesNothing(
        async () => (await pull('bad', 'tools/busybox:foreign')).error.message,
        /outside its registry/,
      );
    });

    labTest('are not stored when a build fails or grows too large', async () => {
      await leavesNothing(
        async () => (await build(['echo why; exit 3', 'true'])).error.message,
        'command 1 of the build failed: exit code 3, after: why',
      );
      await set('images.maxMiB', 8);
      const fill = 'for n in 1 2 3; do dd if=/dev/zero of=/$n bs=1M count=4; done; sleep 1000';
      await leavesNothing(async () => (await build([fill])).error.message, 'more than the limit of 8 MiB');
    });

    it("are built as root of a user namespace, out of the host's sight", async () => {
      const script = `mkdir -p /opt/bin; echo '#!/bin/sh\necho "$FROM $BUILT $HOME $(id -u)"' >/opt/bin/hello; chmod 4700 /opt/bin/hello`;
      const probe = `echo "uid $(id -u), host $(ls ${folder} 2>/dev/null | wc -l)"; cat /proc/self/uid_map; rm /bin/dd`;
      const { code, stderr } = await stack.drvs(
        ...words(`image build tools --tenant ${tenant} --from base --env BUILT=yes --run`),
        script,
        '--run',
        probe,
      );
      expect({ code, stderr }).toEqual({
        code: 0,
        stderr: expect.stringMatching(/\| uid 0, host 0\n\| +0 +[1-9]\d{8} +65536\n/),
      });
    });

    labTest('are the read-only root of tasks, with their environment, also through a migration', async () => {
      await succeed(stack, 'drvms', {
        name: 'lab',
        tenant,
        dvos: 'linux',
        accounts: 'shared',
        image: 'tools',
        cpu: 1,
        memoryMiB: 640,
        diskGiB: 2,
        nodes: ['node1', 'node2'],
      });
      const script =
        'hello; ls /bin/dd 2>&1; echo 2>&1 >/bin/new; until [ -e /home/moved ]; do sleep 0.2; done; hello; echo end';
      const { pid } = await start(script, { node: 'node1' });
      await prints(pid, 'Read-only');
      await succeed(stack, `drvms/lab/processes/${pid}/migrate`, { to: 'node2' });
      await stack.rest('POST', 'drvms/lab/files/directories', { path: '/home/moved' });
      await prints(pid, 'end');
      expect(await stack.printed('lab', pid)).toMatch(
        /^base yes \/home 1000\n.*No such file.*\n.*Read-only.*\nbase yes \/home 1000\nend\n$/,
      );
    });

    labTest('come back with a backup, into an empty pool and after their deletion', async () => {
      const { id } = await succeed(stack, 'backups', { drvm: 'lab' });
      const { digest } = await imageOf('tools');
      const images = async () =>
        (await stack.rest('POST', 'diagnosis', {})).body.findings.find(({ check }) => check === 'images');
      const hello = { code: 0, stdout: 'base yes /home 1000\n' };
      const { result } = await succeed(stack, 'drvms/lab/stop');
      for (const path of [
        'pool/images',
        `pool/drvms/${result.drvmId}`,
        ...NODES.map((node) => `nodes/${node}/images`),
      ])
        rmSync(join(stack.data, path), { recursive: true, force: true });
      expect(await images()).toMatchObject({
        status: 'failed',
        detail: expect.stringContaining('fisica~tools of lab'),
      });
      expect((await operate(stack, 'POST', 'drvms/lab/start', {})).error.hint).toContain('--lost');
      expect(await stack.json(...words('backup restore lab --lost --yes'))).toMatchObject({
        isRestored: true,
        image: 'tools',
      });
      await succeed(stack, 'drvms/lab/start');
      expect(await stack.drvs(...words('run lab hello'))).toMatchObject(hello);
      expect(await stack.rest('GET', 'drvms/lab/files?stat=true&path=/home/moved')).toMatchObject({
        status: 200,
      });

      const removeAll = async () => {
        await operate(stack, 'DELETE', 'drvms/lab');
        for (const { name } of await stack.list('images')) await operate(stack, 'DELETE', `images/${name}`);
        expect(storedFiles()).toEqual([]);
      };
      await removeAll();
      await succeed(stack, `backups/${id}/restore`, { nodes: 1, cpu: 0.5 });
      expect((await stack.rest('GET', 'drvms/lab')).body.image).toBe(`tools@${digest}`);
      expect(await images()).toMatchObject({ status: 'ok' });
      await removeAll();
    });
  });
