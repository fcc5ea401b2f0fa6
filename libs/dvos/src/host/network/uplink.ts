/** The way out of a slice's namespace: slirp4netns turns packets into ordinary sockets of the host, which forwards nothing. */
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
