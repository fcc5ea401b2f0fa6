// Containers like a task's, without a network device or limits. One moves by `runc checkpoint`, a TLS copy and
// `runc restore`, on /dev/shm.
import { fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { source } from '../support/source.mjs';

const { fetchCriu } = await source('libs/dvos/src/linux/host/checkpoint/criu-programs.ts');
const { makeAuthority } = await source('test/sim/ipc-certificates.ts');
const { ociSpec } = await source('libs/dvos/src/linux/host/oci-spec.ts');
const { program } = await source('libs/dvos/src/host/programs.ts');

/** Below the uids of all DRVMs. */
const PEER_UID = 0x0f00_0000;
const CRIU_OPTIONS = ['--tcp-established', '--file-locks', '--manage-cgroups-mode', 'ignore', '--image-path'];

function makeOpenFolder(path) {
  mkdirSync(path);
  chmodSync(path, 0o777);
}

const ask = async (child, message) => child.send(message) && (await once(child, 'message'))[0];

/** @param lanes how many containers can move at once */
export async function startRunc(lanes = 1) {
  const [folder, images] = ['/run', '/dev/shm'].map((parent) => mkdtempSync(join(parent, 'drvs-bench-')));
  chmodSync(folder, 0o711);
  const home = join(folder, 'home');
  makeOpenFolder(home);
  writeFileSync(join(folder, 'criu.conf'), 'network-lock skip\n');
  const env = {
    PATH: `${dirname(await fetchCriu())}:${process.env.PATH}`,
    CRIU_CONFIG_FILE: join(folder, 'criu.conf'),
  };
  const path = await program('runc');
  async function runc(...args) {
    const log = join(folder, `${args.at(-1)}.log`);
    const child = spawn(path, ['--root', join(folder, 'state'), '--log', log, ...args], {
      env,
      stdio: 'ignore',
    });
    const [code] = await once(child, 'exit');
    if (code !== 0) throw new Error(`runc ${args[0]} failed: ${readFileSync(log, 'utf8')}`);
  }

  const { key, certificate } = await (await makeAuthority()).issue('peer');
  const links = await Array.fromAsync({ length: lanes }, async (_, lane) => {
    const [listener, sender] = [0, 1].map(() => fork(new URL('tls-copy.mjs', import.meta.url)));
    const [from, into] = ['from', 'into'].map((name) => join(images, name + lane));
    return { listener, sender, from, into, ...(await ask(listener, { key, certificate, into })) };
  });
  const names = new Set();
  const bundleOf = (name) => join(folder, `bundle-${name}`);
  return {
    home,
    /** Replaces the container of that name. */
    async start(name, args) {
      // A restore mounts on its root for a moment, which would fail another restore with the same root.
      const root = join(folder, `root-${name}`);
      if (names.has(name)) await runc('delete', '--force', name);
      else {
        makeOpenFolder(root);
        for (const link of ['bin', 'lib', 'lib64']) symlinkSync(`usr/${link}`, join(root, link));
      }
      const binds = [
        { source: '/usr', destination: '/usr' },
        { source: home, destination: '/home', isWritable: true },
      ];
      const config = ociSpec({
        ...{ root, hostname: 'peer', args, env: [], cwd: '/home', binds },
        firstUid: PEER_UID,
        cgroupsPath: `/${basename(folder)}-${name}`,
        memoryBytes: 1 << 26,
      });
      mkdirSync(bundleOf(name), { recursive: true });
      writeFileSync(join(bundleOf(name), 'config.json'), JSON.stringify(config));
      names.add(name);
      await runc('run', '--detach', '--bundle', bundleOf(name), name);
    },
    async move(name, lane = 0) {
      const { sender, port, from, into } = links[lane];
      for (const each of [from, into]) mkdirSync(each, 0o755);
      await runc('checkpoint', ...CRIU_OPTIONS, from, name);
      await ask(sender, { port, files: readdirSync(from).map((file) => join(from, file)) });
      await runc('restore', '--detach', '--bundle', bundleOf(name), ...CRIU_OPTIONS, into, name);
      for (const each of [from, into]) await rm(each, { recursive: true });
    },
    async stop() {
      for (const name of names) await runc('delete', '--force', name);
      for (const { listener, sender } of links) for (const child of [listener, sender]) child.kill();
      for (const each of [folder, images]) rmSync(each, { recursive: true, force: true });
    },
  };
}
