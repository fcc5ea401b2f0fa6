import { execFile } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { type Localizable, msg } from '@drvs/contracts';
import { poll } from '@drvs/drvmm-core/async';
import { AGENT_LEAF, parseOwnCgroups } from './detect.js';

/** An idle unit that an administrator delegates to the agent's user (deploy/systemd). */
const CONTAINERS_UNIT = 'drvs-containers.service';
const MANAGER = ['org.freedesktop.systemd1', '/org/freedesktop/systemd1', 'org.freedesktop.systemd1.Manager'];
const TIMEOUT_MS = 15_000;
const POLL_MS = 20;

const ownGroup = (): string => parseOwnCgroups(readFileSync('/proc/self/cgroup', 'utf8')).get('') ?? '/';

/**
 * Moves an agent without root into a delegated unit other than its service, where it then creates the containers' groups.
 * cgroup v2 admits no process to a group that passes controllers down, so systemd could not restart a service below which
 * containers still run. The agent moves too, because it may move processes only within one delegated subtree; systemd goes
 * on tracking it as the service's main process.
 *
 * @returns notes for the operator
 */
export async function enterContainerScope(scope: string): Promise<Localizable[]> {
  const uid = process.getuid?.();
  if (!uid || !existsSync('/run/systemd/system') || !existsSync('/sys/fs/cgroup/cgroup.controllers'))
    return [];
  const before = ownGroup();
  // With DelegateSubgroup= systemd starts the agent in the leaf by itself.
  if (before.endsWith(`/${AGENT_LEAF}`)) return [];
  const unit = `drvs-${scope}.scope`;
  const pids = ['1', String(process.pid)];
  const attach = (to: string, leaf: string): string[] => ['AttachProcessesToUnit', 'ssau', to, leaf, ...pids];
  const create = [
    'StartTransientUnit',
    'ssa(sv)a(sa(sv))',
    unit,
    'fail',
    '2',
    'PIDs',
    'au',
    ...pids,
    'Delegate',
    'b',
    'true',
    '0',
  ];
  const attempts: [bus: string, call: string[]][] = [
    ['--system', attach(CONTAINERS_UNIT, `/${AGENT_LEAF}`)],
    ['--system', attach(CONTAINERS_UNIT, '')],
    ['--user', attach(unit, `/${AGENT_LEAF}`)],
    ['--user', create],
  ];
  const options = { timeout: TIMEOUT_MS, env: { XDG_RUNTIME_DIR: `/run/user/${uid}`, ...process.env } };
  for (const [bus, call] of attempts) {
    const isAccepted = await promisify(execFile)('busctl', [bus, 'call', ...MANAGER, ...call], options).then(
      () => true,
      () => false,
    );
    // A new scope is started by a job, after the call has returned.
    const hasMoved = () => ownGroup() !== before;
    if (isAccepted && (await poll(hasMoved, { timeoutMs: TIMEOUT_MS, intervalMs: POLL_MS }))) return [];
  }
  if (!before.endsWith('.service')) return [];
  return [
    msg`Containers have no systemd unit of their own: with Delegate=yes the agent's service cannot restart while they run. Install ${CONTAINERS_UNIT} (docs/operating/limits-and-isolation.md).`,
  ];
}
