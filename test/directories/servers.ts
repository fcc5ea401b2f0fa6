// Debian's directory servers on loopback, in a root of their own, so that this host's NSS and PAM stay as they are.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { siteAuthority } from '../support/site-authority.js';

const run = promisify(execFile);
/** Kept between runs. */
const ROOT = '/var/tmp/drvs-directory-servers';
const PACKAGES =
  'samba,samba-ad-dc,samba-ad-provision,samba-dsdb-modules,samba-vfs-modules,winbind,389-ds-base,sssd-ldap,libnss-sss,ldap-utils';
/** The first process of the namespaces. It reaps orphans and ends with its input, and the kernel then ends the servers. */
const HOLD = `mkdir upper work root; mount -t overlay -o lowerdir=${ROOT},upperdir=upper,workdir=work overlay root
mount -t proc proc root/proc; mount --rbind /dev root/dev; mount -t tmpfs tmpfs root/dev/shm; cp -r tls root/; echo ready; cat; exit`;

/** @param options `enter` is a command that runs the servers in the network namespace that has `address` */
export async function startServers(
  resources: AsyncDisposableStack,
  { enter = [], address = '127.0.0.1' } = {},
) {
  if (!existsSync(ROOT)) {
    rmSync(`${ROOT}.partial`, { recursive: true, force: true });
    await run('mmdebstrap', [
      '--quiet',
      '--variant=apt',
      `--include=${PACKAGES}`,
      'bookworm',
      `${ROOT}.partial`,
    ]);
    renameSync(`${ROOT}.partial`, ROOT);
  }
  const folder = mkdtempSync('/var/tmp/drvs-directories-');
  resources.defer(() => rmSync(folder, { recursive: true }));
  const authority = await siteAuthority();
  mkdirSync(join(folder, 'tls'));
  const files = { ca: authority.root, ...(await authority.server(10, { isRsa: true, address })) };
  for (const [name, text] of Object.entries(files))
    writeFileSync(join(folder, 'tls', name), text, { mode: 0o600 });
  const holder = spawn('unshare', ['--mount', '--pid', '--fork', '--kill-child', 'sh', '-ec', HOLD], {
    cwd: folder,
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const exited = once(holder, 'exit');
  resources.defer(async () => {
    holder.stdin.end();
    await exited;
  });
  await once(holder.stdout, 'data');
  const namespaces = [`--mount=/proc/${holder.pid}/ns/mnt`, `--pid=/proc/${holder.pid}/ns/pid_for_children`];
  const sh = async (script: string, ...args: string[]): Promise<string> => {
    const [program, ...command] = [
      ...enter,
      'nsenter',
      ...namespaces,
      'chroot',
      join(folder, 'root'),
      'sh',
      '-c',
      script,
      'sh',
      ...args,
    ];
    return (await run(program, command, { env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' } })).stdout;
  };
  return {
    caCertificate: authority.root,
    sh,
    /** Runs a script of this folder. Its servers must not inherit our pipes. */
    setUp: (name: string, ...args: string[]) =>
      sh(
        'script=$1; shift; sh -c "$script" sh "$@" >/set-up.log 2>&1 || { tail -30 /set-up.log >&2; exit 1; }',
        readFileSync(new URL(name, import.meta.url), 'utf8'),
        ...args,
      ),
  };
}
