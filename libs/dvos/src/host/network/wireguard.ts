/** WireGuard below a slice's VXLAN. As with VXLAN alone, the device is in the slice's namespace and its socket in the agent's. */
import { isIPv6 } from 'node:net';
import { execute, program } from '../programs.js';
import {
  ENCRYPTED,
  ENCRYPTED_NETWORK,
  ENCRYPTED_VXLAN_PORT,
  type Endpoint,
  encryptedAddress,
} from './addresses.js';
import type { Namespace } from './namespace.js';

/** A peer that has restarted drops packets until the next handshake. With a keepalive, it begins that at once. */
const KEEPALIVE_SECONDS = 25;

/** Where VXLAN finds that peer inside the encrypted network. */
export const innerEndpoint = ({ index }: Endpoint): Endpoint => ({
  index,
  address: encryptedAddress(index),
  port: ENCRYPTED_VXLAN_PORT,
});

/** Sessions with unchanged peers go on. */
export async function configureWireGuard(
  namespace: Namespace,
  privateKey: string,
  self: Endpoint,
  peers: readonly Endpoint[],
): Promise<void> {
  if (!namespace.devices().has(ENCRYPTED))
    await execute(
      await program('ip'),
      `link add ${ENCRYPTED} netns ${namespace.pid} type wireguard`.split(' '),
    );
  const settings = [
    `[Interface]\nPrivateKey=${privateKey}\nListenPort=${self.port}`,
    ...peers.flatMap(({ index, address, port, key }) => [
      `[Peer]\nPublicKey=${key}\nAllowedIPs=${encryptedAddress(index)}/32\nPersistentKeepalive=${KEEPALIVE_SECONDS}`,
      `Endpoint=${isIPv6(address) ? `[${address}]` : address}:${port}`,
    ]),
  ];
  // Node gives a child a socket as its input, which cannot be opened by name.
  const script = `cat | "$0" syncconf ${ENCRYPTED} /dev/stdin`;
  await execute('nsenter', [`--net=${namespace.path}`, 'sh', '-c', script, await program('wg')], {
    input: `${settings.join('\n')}\n`,
  });
  await namespace.batch('ip', [
    `address replace ${encryptedAddress(self.index)}/32 dev ${ENCRYPTED}`,
    `link set ${ENCRYPTED} up`,
    `route replace ${ENCRYPTED_NETWORK} dev ${ENCRYPTED}`,
  ]);
}
