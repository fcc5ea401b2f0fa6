import { expect, test } from '@jest/globals';
import { socketsIn } from './external-peers.js';

test('reads the sockets of both families, with their peers and retransmissions', () => {
  const mapped = '0000000000000000FFFF0000';
  const table = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 00000000:1B58 00000000:0000 0A 00000000:00000000 00:00000000 00000000  1000        0 34483 1 0000000000000000
   1: 000112C6:1B58 020112C6:C798 04 00000065:00000000 01:00000014 00000000     0        0 0 3 0000000000000000
   0: ${mapped}000112C6:1B58 ${mapped}070200C0:C799 09 00000001:00000000 01:00000014 0000000C     0        0 0 3`;
  expect(socketsIn(table)).toMatchObject([
    { state: 10, isOrphan: false },
    { state: 4, isOrphan: true, peer: '198.18.1.2:51096', isPeerInside: true, retransmissions: 0 },
    { state: 9, isOrphan: true, peer: '192.0.2.7:51097', isPeerInside: false, retransmissions: 12 },
  ]);
});
