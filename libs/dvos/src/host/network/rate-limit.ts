import { CAMPUS, TUNNEL, UPLINK } from './addresses.js';
import type { Namespace } from './namespace.js';

const SHAPER = 'shaper';
const BURST_MS = 100;
const QUEUE_MS = 100;
/** A burst must hold a few packets, and tc takes no more than 32 bits. */
const BURST_BYTES = { min: 16_384, max: 1 << 30 };

/** Limits what leaves the slice through the tunnel, the uplink and the campus link together. @param mbps 0: unlimited */
export async function setRateLimit(namespace: Namespace, mbps: number): Promise<void> {
  const devices = namespace.devices();
  const exits = [TUNNEL, UPLINK, CAMPUS].filter((device) => devices.has(device));
  if (exits.length === 0 || (mbps === 0 && !devices.has(SHAPER))) return;
  const detach = exits.flatMap((device) => [
    `qdisc replace dev ${device} clsact`,
    `filter delete dev ${device} egress`,
  ]);
  if (mbps === 0) return namespace.batch('tc', detach);
  if (!devices.has(SHAPER)) await namespace.batch('ip', [`link add ${SHAPER} up type ifb`]);
  const burst = Math.min(BURST_BYTES.max, Math.max(BURST_BYTES.min, mbps * 125 * BURST_MS));
  await namespace.batch('tc', [
    `qdisc replace dev ${SHAPER} root tbf rate ${mbps}mbit burst ${burst} latency ${QUEUE_MS}ms`,
    ...detach,
    ...exits.map(
      (device) =>
        `filter add dev ${device} egress u32 match u32 0 0 action mirred egress redirect dev ${SHAPER}`,
    ),
  ]);
}
