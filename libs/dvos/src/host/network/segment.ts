/** This node's connection to the Ethernet segment of a DRVM's address. */

import { networkInterfaces } from 'node:os';
import { type CampusAddress, DrvsError, isSameNetwork, msg } from '@drvs/contracts';
import { execute, program } from '../programs.js';

type Segment = Pick<CampusAddress, 'address' | 'prefixLength'>;

/** The interface that has an address in the segment's network. @throws DrvsError StateConflict */
export function interfaceOn({ address, prefixLength }: Segment): string {
  const [name] =
    Object.entries(networkInterfaces()).find(([, all = []]) =>
      all.some(
        (each) =>
          each.family === 'IPv4' && !each.internal && isSameNetwork(each.address, address, prefixLength),
      ),
    ) ?? [];
  // An alias has a label after the interface's name.
  if (name !== undefined) return name.split(':')[0]!;
  throw new DrvsError('StateConflict', msg`the node is not on the segment of ${address}/${prefixLength}`, {
    hint: 'Give the node an address in that network, or keep the DRVM on nodes that have one.',
  });
}

/** Duplicate address detection (RFC 5227). @param enter the command that enters the device's namespace */
export async function isAnswered(
  device: string,
  address: string,
  enter: readonly string[] = [],
): Promise<boolean> {
  const probe = [...enter, await program('arping'), '-D', '-q', '-c', '2', '-w', '2', '-I', device, address];
  const status = (
    await execute('sh', ['-c', '"$@"; status=$?; [ $status -le 1 ] && echo $status', 'sh', ...probe])
  ).trim();
  return status === '1';
}

/** Also fetches the programs that a holder needs. @throws DrvsError StateConflict */
export async function checkAddress(segment: Segment, probes: boolean): Promise<{ isInUse: boolean }> {
  const device = interfaceOn(segment);
  await Promise.all([program('arping'), program('conntrack')]);
  const isOwn = Object.values(networkInterfaces()).some((all) =>
    all?.some(({ address }) => address === segment.address),
  );
  return { isInUse: isOwn || (probes && (await isAnswered(device, segment.address))) };
}
