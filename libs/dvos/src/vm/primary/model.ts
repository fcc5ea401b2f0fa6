/** Chooses what a guest boots with, and checks that another node can continue it. */

import { type Accelerator, DrvsError, msg } from '@drvs/contracts';
import type { VmResult } from '../protocol.js';
import { addressBitsFor, chooseMachine, DEFAULT_ADDRESS_BITS } from '../qemu/cpu-model.js';
import type { GuestRecord, Instance } from '../record.js';
import type { Guest } from './guest.js';
import type { Guests } from './guests.js';

type Model = NonNullable<GuestRecord['model']>;
type Host = VmResult<'vm.describe'>;

export async function chooseModel(
  guests: Guests,
  { record }: Guest,
  index: number,
  memoryMiB: number,
): Promise<Model & { accelerator: Accelerator }> {
  const { slices, spec } = guests;
  const [host, ...others] = await Promise.all([
    slices.call(index, 'vm.describe', { cpuFlags: spec.cpuFlags }),
    ...guests
      .rooms()
      .flatMap((room) => (room.index === index ? [] : slices.call(room.index, 'vm.describe', {}))),
  ]);
  requireAddressBits(host, memoryMiB);
  const { accelerator, cpu, vendor } = host;
  const machine = chooseMachine(
    record.model?.machine,
    [host, ...others].map(({ machines }) => machines),
  );
  const bits = addressBitsFor(memoryMiB);
  return {
    accelerator,
    vendor,
    machine,
    cpu: bits > DEFAULT_ADDRESS_BITS ? `${cpu},phys-bits=${bits}` : cpu,
  };
}

function requireAddressBits({ addressBits }: Host, memoryMiB: number): void {
  const bits = addressBitsFor(memoryMiB);
  if (addressBits === undefined || bits <= Math.max(addressBits, DEFAULT_ADDRESS_BITS)) return;
  throw new DrvsError(
    'StateConflict',
    msg`the guest needs ${bits} address bits, and the node's CPU has ${addressBits}`,
  );
}

/** QEMU itself refuses a CPU that lacks a flag. @throws DrvsError StateConflict */
export function requireCompatible(host: Host, { machine, vendor }: Model, instance: Instance): void {
  const hint = msg`Choose another node, or stop the DRVM and move it while it is stopped.`;
  if (!host.machines.includes(machine))
    throw new DrvsError('StateConflict', msg`the node's QEMU lacks the machine type ${machine}`, { hint });
  if (instance.accelerator !== 'kvm') return;
  if (host.accelerator !== 'kvm') throw new DrvsError('StateConflict', 'the node has no KVM', { hint });
  if (vendor && host.vendor && host.vendor !== vendor)
    throw new DrvsError('StateConflict', msg`the node's CPU is from ${host.vendor}, not ${vendor}`, { hint });
  requireAddressBits(host, instance.memoryMiB);
}
