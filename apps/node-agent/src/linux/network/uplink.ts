/** The way out of a slice's namespace: pasta turns packets into ordinary sockets of the host, which forwards nothing. */
import { program } from '../programs.js';
import { DNS_ADDRESS, TASK_MTU, UPLINK, UPLINK_ADDRESS, UPLINK_GATEWAY } from './addresses.js';
import type { Daemon } from './daemon.js';
import type { Namespace } from './namespace.js';

/** pasta must open the tun device and the namespace without privileges, so it gets both in a private /dev/net. */
const DROP_PRIVILEGES = `
mount -t tmpfs -o mode=755,size=4k tmpfs /dev/net
mknod -m 666 /dev/net/tun c 10 200
: >/dev/net/slice
mount --bind "/proc/$1/ns/net" /dev/net/slice
user=/proc/$1/ns/user; shift
exec nsenter --user="$user" "$@"`;

const PASTA_OPTIONS = [
  '--foreground --quiet --ipv4-only --netns /dev/net/slice --netns-only --no-netns-quit',
  `--ns-ifname ${UPLINK} --mtu ${TASK_MTU} --address ${UPLINK_ADDRESS} --netmask 24 --gateway ${UPLINK_GATEWAY}`,
  `--dns-forward ${DNS_ADDRESS} --no-dhcp --no-icmp`,
  // By default it maps the host's loopback and forwards ports in both directions.
  '--no-map-gw --tcp-ports none --udp-ports none --tcp-ns none --udp-ns none',
].flatMap((line) => line.split(' '));

export async function startUplink(namespace: Namespace, pasta: Daemon): Promise<void> {
  if (pasta.running === null) {
    await namespace.batch('ip', [
      ...(namespace.devices().has(UPLINK) ? [] : [`tuntap add ${UPLINK} mode tap`]),
      `address replace ${UPLINK_ADDRESS}/24 dev ${UPLINK}`,
      `link set ${UPLINK} mtu ${TASK_MTU} up`,
    ]);
    const command = [await program('pasta'), ...PASTA_OPTIONS];
    await pasta.start(
      '',
      ['unshare', '--mount', '/bin/sh', '-ec', DROP_PRIVILEGES, 'sh', String(namespace.pid), ...command],
      async () => (await namespace.run('ip', ['link', 'show', UPLINK])).includes('LOWER_UP'),
    );
  }
  await namespace.batch('ip', [`route replace default via ${UPLINK_GATEWAY} dev ${UPLINK}`]);
}

/** The device stays, with its counters. */
export async function stopUplink(namespace: Namespace, pasta: Daemon): Promise<void> {
  if (namespace.devices().has(UPLINK)) await namespace.batch('ip', [`link set ${UPLINK} down`]);
  await pasta.stop();
}
