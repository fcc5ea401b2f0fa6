import { existsSync } from 'node:fs';
import { release } from 'node:os';
import { hostUidOf, LINUX_UIDS_PER_DRVM, type Localizable, MAX_LINUX_DRVMS, msg } from '@drvs/contracts';
import type { Hierarchies } from '../../host/cgroups/hierarchies.js';
import type { Privileges } from '../../host/privileges.js';
import { readText } from '../../host/sysfs.js';
import { compareVersions } from '../../host/tested-versions.js';

/** Links into /usr on most hosts. */
export const PROGRAM_FOLDERS = ['/usr', '/bin', '/sbin', '/lib', '/lib32', '/lib64', '/libx32'];
const NAMESPACES = ['user', 'pid', 'mnt', 'ipc', 'uts', 'net', 'time'];
const MIN_KERNEL = '5.12';

/** What keeps this host from running `linux` DRVMs, each with its remedy. Runs and fetches nothing. */
export function missingSupport(
  hierarchies: Hierarchies,
  { privileges, privateFolders }: { privileges: Privileges; privateFolders: readonly string[] },
  kernel = release(),
): Localizable[] {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) {
    return ['the agent does not run as root. Run it as root on a Linux host.'];
  }
  const missing: Localizable[] = [];
  if (!privileges.namespaces.includes('mount') || privileges.namespaces.includes('user') || !hasAllUids()) {
    missing.push('the agent runs in an unprivileged container. Run it on the host itself.');
  }
  if (!privileges.canGiveUpPrivileges) missing.push('setpriv is missing. Install util-linux.');
  const controllers = (['cpu', 'memory', 'pids'] as const).filter(
    (name) => !hierarchies.tree.versionOf(name),
  );
  if (controllers.length > 0) {
    missing.push(msg`the ${controllers.join(', ')} cgroup controllers are not usable. Enable them.`);
  } else if (hierarchies.scope === null) {
    missing.push("the agent's cgroups have different paths in each hierarchy. Make their roots writable.");
  }
  // Enterprise Linux 8 has time namespaces, but only a part of what CRIU needs of them.
  if (compareVersions(kernel, MIN_KERNEL) < 0) {
    missing.push(
      msg`the kernel ${kernel} is too old, even with backports. Use Linux 5.12 or later, as Debian 12 and Enterprise Linux 9 have.`,
    );
  }
  const namespaces = NAMESPACES.filter(
    (name) =>
      !existsSync(`/proc/self/ns/${name}`) || readText(`/proc/sys/user/max_${name}_namespaces`) === '0',
  );
  if (namespaces.length > 0) {
    missing.push(
      msg`the kernel allows no ${namespaces.join(', ')} namespaces. Use Linux 5.12 or later, and check the sysctls user.max_*_namespaces.`,
    );
  }
  if (!/^Seccomp:/m.test(readText('/proc/self/status') ?? '')) {
    missing.push('the kernel has no seccomp. Use one that is built with CONFIG_SECCOMP_FILTER.');
  }
  for (const path of privateFolders) {
    const shared = PROGRAM_FOLDERS.find((folder) => path.startsWith(`${folder}/`));
    if (shared)
      missing.push(msg`${path} is below ${shared}, which tasks can read. Move it, for instance to /var/lib.`);
  }
  return missing;
}

function hasAllUids(): boolean {
  const first = hostUidOf({ number: 0 }, 0);
  return (readText('/proc/self/uid_map') ?? '').split('\n').some((line) => {
    const [inside = 0, , count = 0] = line.trim().split(/\s+/).map(Number);
    return inside <= first && inside + count >= first + MAX_LINUX_DRVMS * LINUX_UIDS_PER_DRVM;
  });
}
