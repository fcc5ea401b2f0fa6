import type { ContainerSpec, ResourceAmounts } from '@drvs/contracts';
import { SendGate, type Transport } from '@drvs/drvmm-core';

/** A transport for a container without peers. */
export const nobody = (): Transport => ({
  events: { ipc: () => true, peerUp() {}, peerLost() {}, control() {} },
  port: 0,
  async start() {},
  setPeers() {},
  rotate() {},
  sendIpc: () => false,
  control: () => undefined,
  isUp: () => false,
  setSendLimit() {},
  sent: { sentBytes: 0, heldTimes: 0, heldMs: 0 },
  receivedBytes: 0,
  refused: { connections: 0, streams: 0 },
  gate: new SendGate({ nowMs: () => 0, wakeIn() {} }),
  countReceived() {},
  async close() {},
});

export const specAlone = (name: string, limits: Partial<ResourceAmounts> = {}): ContainerSpec => ({
  drvmId: name,
  drvmName: name,
  dvos: 'mol',
  generation: 1,
  index: 0,
  home: 0,
  limits: { cpuMilli: 1000, memoryMiB: 256, diskGiB: 1, networkMbps: 0, ...limits },
  peers: [{ index: 0, nodeId: 'node1', nodeName: 'node1', host: '127.0.0.1', port: 1 }],
  authorityCertificate: '',
  certificate: '',
});
