/** Connections that need no agent: to a guest's screen, and over the DRVM's network to its TCP ports. */

import { Duplex } from 'node:stream';
import { DrvsError, msg } from '@drvs/contracts';
import { ROUTER_SOCKET } from '../protocol.js';
import type { Guest } from './guest.js';
import type { Guests } from './guests.js';
import type { RelayedTarget } from './relayed-connections.js';

const LENGTH_BYTES = 2;

/** @throws DrvsError StateConflict */
export function openScreen({ slices }: Guests, { instance, name }: Guest): Duplex {
  if (instance.hardware) return slices.open(instance.qemu.index, `${instance.qemu.name}.screen`);
  throw new DrvsError('StateConflict', msg`${name} was booted by an earlier release, without a screen`, {
    hint: 'Restart the guest.',
  });
}

/** @throws DrvsError NotFound if the guest does not accept it */
export async function openPort(
  { slices, deps }: Guests,
  guest: Guest,
  target: RelayedTarget,
): Promise<Duplex> {
  const { port } = target;
  if (guest.state === 'off') throw guest.notRunning();
  const socket = slices.open(slices.peers.self, ROUTER_SOCKET);
  guest.relayed.add(socket, target);
  const connection = await connectThrough(socket, guest.record.number, port);
  if (connection) return connection;
  deps.signal.throwIfAborted();
  throw new DrvsError('NotFound', msg`nothing accepts connections on port ${port}`, {
    hint: "Check on the guest's screen that it uses DHCP, and that its server listens on that address.",
  });
}

/** Lets short connections end before the primary moves. @throws DrvsError MigrationFailed if the move would reset a forwarded one */
export async function awaitRelayed({ all, deps }: Guests): Promise<void> {
  await Promise.all(all.map(({ relayed }) => relayed.awaitShort(deps.signal)));
  for (const { name, relayed } of all) {
    const { obstacle } = relayed;
    if (obstacle === undefined) continue;
    throw new DrvsError('MigrationFailed', msg`${name} keeps the DRVM's primary on its node: ${obstacle}`, {
      hint: 'Try again later, or suspend the DRVM, which ends that connection and keeps its programs.',
    });
  }
}

/** The client of native/router/relay.c. @returns null if the connection is refused */
export async function connectThrough(socket: Duplex, number: number, port: number): Promise<Duplex | null> {
  const accepted = Promise.withResolvers<boolean>();
  let input: Buffer | undefined;
  let hasEnded = false;
  const connection = new Duplex({
    read: () => socket.resume(),
    write: (bytes, _encoding, done) => socket.write(bytes, () => done()),
    final: (done) => socket.end(() => done()),
    destroy(error, done) {
      socket.destroy();
      done(error);
    },
  });
  // It can fail before its user has it. The user still sees `errored`.
  connection.on('error', () => {});
  socket.on('data', (bytes: Buffer) => {
    accepted.resolve(true);
    input = input ? Buffer.concat([input, bytes]) : bytes.subarray(1);
    while (input.length >= LENGTH_BYTES && input.length >= LENGTH_BYTES + input.readUInt16BE()) {
      const end = LENGTH_BYTES + input.readUInt16BE();
      hasEnded = end === LENGTH_BYTES;
      if (hasEnded) connection.push(null);
      else if (!connection.push(input.subarray(LENGTH_BYTES, end))) socket.pause();
      input = input.subarray(end);
    }
  });
  socket.on('close', () => {
    accepted.resolve(false);
    if (hasEnded) connection.end();
    else connection.destroy(new Error('the connection was reset'));
  });
  socket.write(Buffer.of(0, number, port >> 8, port & 255));
  return (await accepted.promise) ? connection : null;
}
