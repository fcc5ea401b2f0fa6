import { taskAddress } from '@drvs/contracts';
import { ROUTER_ADDRESS, TASK_MTU, taskDevice, taskMac } from './addresses.js';
import { type Namespace, sysctlScript } from './namespace.js';
import { connectCommands } from './task-routes.js';

/** An entry of `hooks.createRuntime` in an OCI configuration. */
export interface OciHook {
  path: string;
  args: string[];
  env: string[];
}

const TASK_SYSCTLS = {
  'ipv4/ip_unprivileged_port_start': 0,
  'ipv4/ping_group_range': '0 2147483647',
  // Packets to a paused task are dropped. Retransmit soon after the pause, and tolerate one of 8 minutes.
  'ipv4/tcp_thin_linear_timeouts': 1,
  'ipv4/tcp_rto_max_ms': 2_000,
  'ipv4/tcp_retries2': 255,
  'ipv4/tcp_orphan_retries': 60,
  'ipv4/tcp_syn_retries': 60,
  // CRIU cannot save an MPTCP socket, with which Go listens since 1.24. Programs then use TCP.
  'mptcp/enabled': 0,
};

/** Reads the container's state from standard input. */
const READ_PID = `
read -r state || :
pid=\${state#*'"pid":'}; pid=\${pid%%[!0-9]*}`;
/** The former holder of the slot may have left its device. */
const ATTACH = `
attach() { nsenter --net="$SLICE" "$IP" -batch - <<END
$LINK netns $pid
$OUTSIDE
END
}
attach 2>/dev/null || { nsenter --net="$SLICE" "$IP" link delete "$DEVICE" || :; attach; }`;
const CONFIGURE = `
exec nsenter --target "$pid" --net /bin/sh -ec '${sysctlScript(TASK_SYSCTLS)}
exec "$IP" -batch -' <<END
$INSIDE
END`;

/** Both ends have the same MAC address, so neither needs ARP. */
function linkCommand(slot: number, state: 'up' | 'down'): string {
  const settings = `address ${taskMac(slot)} mtu ${TASK_MTU}`;
  return `link add ${taskDevice(slot)} ${settings} arp off ${state} type veth peer name eth0 ${settings} arp off`;
}

const insideCommands = (slot: number): string[] => [
  'link set lo up',
  `address add ${taskAddress(slot)}/16 dev eth0 noprefixroute`,
  'link set eth0 up',
  `route add default via ${ROUTER_ADDRESS} dev eth0 onlink`,
];

const hookOf = (script: string, variables: Record<string, string>): OciHook => ({
  path: '/bin/sh',
  args: ['sh', '-ec', script],
  env: Object.entries({ PATH: '/usr/sbin:/usr/bin:/sbin:/bin', ...variables }).map(
    ([name, value]) => `${name}=${value}`,
  ),
});

/** Gives a task its veth. */
export const taskHook = (namespace: Namespace, ip: string, slot: number, isConnected: boolean): OciHook =>
  hookOf(READ_PID + ATTACH + CONFIGURE, {
    IP: ip,
    SLICE: namespace.path,
    DEVICE: taskDevice(slot),
    LINK: linkCommand(slot, 'up'),
    OUTSIDE: connectCommands(slot, isConnected).join('\n'),
    INSIDE: insideCommands(slot).join('\n'),
  });

/** Gives a copy of a task the same address. Both ends of its veth stay inside it, so no packet can leave. */
export const isolatedTaskHook = (ip: string, slot: number): OciHook =>
  hookOf(READ_PID + CONFIGURE, {
    IP: ip,
    INSIDE: [linkCommand(slot, 'down'), ...insideCommands(slot)].join('\n'),
  });
