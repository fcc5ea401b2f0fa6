import { expect, test } from '@jest/globals';
import { UPLINK_ADDRESS } from '../../host/network/addresses.js';
import { parseFlows } from '../../host/network/flows.js';
import { trackedPeer } from './tracked-peer.js';

const entry = (state, guest) =>
  `tcp      6 ${state} src=198.18.1.${guest} dst=192.0.2.9 sport=40000 dport=5432 src=192.0.2.9 dst=${UPLINK_ADDRESS} sport=5432 dport=40000 [ASSURED] mark=0 use=1\n`;

test.each([
  ['is idle', '431950 ESTABLISHED', 1, '192.0.2.9:5432'],
  ['has data in flight', '299 ESTABLISHED', 1, '192.0.2.9:5432'],
  ['is older than the boot', '431900 ESTABLISHED', 1, undefined],
  ['has closed', '110 TIME_WAIT', 1, undefined],
  ['belongs to another guest', '431999 ESTABLISHED', 2, undefined],
])('the peer of a connection that %s', (_title, state, guest, peer) => {
  const flows = parseFlows(entry(state, guest), UPLINK_ADDRESS);
  expect(trackedPeer(flows, { slot: 1, uptimeSeconds: 60 })).toBe(peer);
});
