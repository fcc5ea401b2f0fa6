/** The way out of a slice's namespace: slirp4netns turns packets into ordinary sockets of the host, which forwards nothing. */
import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError, type Localizable, messageOf, msg } from '@drvs/contracts';
import { program } from '../programs.js';
import { TASK_MTU, UPLINK, UPLINK_ADDRESS, UPLINK_GATEWAY, UPLINK_NETWORK } from './addresses.js';
import type { Daemon } from './daemon.js';
import type { Namespace } from './namespace.js';

/** It must open the tun device and the namespace without privileges, so it gets both in a private /dev/net. */
const DROP_PRIVILEGES = `
mount -t tmpfs -o mode=755,size=4k tmpfs /dev/net
mknod -m 666 /dev/net/tun c 10 200
: >/dev/net/slice
mount --bind "/proc/$1/ns/net" /dev/net/slice
user=/proc/$1/ns/user; shift
exec nsenter --user="$user" "$@"`;

const SLIRP_ARGUMENTS = [
  `--cidr=${UPLINK_NETWORK}`,
  `--mtu=${TASK_MTU}`,
  '--disable-host-loopback',
  '--enable-sandbox',
  '--enable-seccomp',
  '--netns-type=path',
  '/dev/net/slice',
  UPLINK,
];

/** Enough to find an installed program. */
const FIND_WITHIN_MS = 1_000;
const FETCH_AGAIN_MS = 60_000;

let lastFailure: { message: Localizable; atMs: number } | null = null;

/** Finds or fetches slirp4netns, which can take minutes. @throws DrvsError StateConflict */
export async function requireUplink(): Promise<void> {
  try {
    await program('slirp4netns');
    lastFailure = null;
  } catch (cause) {
    const message = msg`outbound access is unavailable: ${messageOf(cause)}`;
    lastFailure = { message, atMs: performance.now() };
    throw new DrvsError('StateConflict', message, {
      hint: 'Install slirp4netns on the node, or withdraw the outbound grants of the DRVM and its department.',
      cause,
    });
  }
}

/** Why no uplink can start now, or null. A download continues in the background. */
export async function uplinkObstacle(): Promise<Localizable | null> {
  if (lastFailure && performance.now() - lastFailure.atMs < FETCH_AGAIN_MS) return lastFailure.message;
  const meanwhile =
    lastFailure?.message ?? msg`outbound access is unavailable until slirp4netns has been fetched`;
  return Promise.race([
    requireUplink().then(() => null, messageOf),
    sleep(FIND_WITHIN_MS, meanwhile, { ref: false }),
  ]);
}

export async function startUplink(namespace: Namespace, slirp: Daemon): Promise<void> {
  if (slirp.running === null) {
    await namespace.batch('ip', [
      ...(namespace.devices().has(UPLINK) ? [] : [`tuntap add ${UPLINK} mode tap`]),
      `address replace ${UPLINK_ADDRESS}/24 dev ${UPLINK}`,
      `link set ${UPLINK} mtu ${TASK_MTU} up`,
    ]);
    const command = [await program('slirp4netns'), ...SLIRP_ARGUMENTS];
    await slirp.start(
      '',
      ['unshare', '--mount', '/bin/sh', '-ec', DROP_PRIVILEGES, 'sh', String(namespace.pid), ...command],
      async () => (await namespace.run('ip', ['link', 'show', UPLINK])).includes('LOWER_UP'),
    );
  }
  await namespace.batch('ip', [`route replace default via ${UPLINK_GATEWAY} dev ${UPLINK}`]);
}

/** The device stays, with its counters. */
export async function stopUplink(namespace: Namespace, slirp: Daemon): Promise<void> {
  if (namespace.devices().has(UPLINK)) await namespace.batch('ip', [`link set ${UPLINK} down`]);
  await slirp.stop();
}
