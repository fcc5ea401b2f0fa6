/**
 * Reads the files of a suspended guest, whose disk must not change. It boots a temporary overlay on that disk, without a network.
 * No record names that QEMU, so the next primary kills it.
 */

import { layOutGuests } from '@drvs/contracts';
import { poll } from '@drvs/drvmm-core/async';
import { GuestAgent } from '../agent/guest-agent.js';
import { DISK_FUNCTIONS, guestStem } from '../disks/disk-set.js';
import { guestCommand } from '../qemu/command-line.js';
import { type Jail, newJail } from '../record.js';
import { EMULATED_BOOT_MS, type Guest } from './guest.js';
import type { Guests } from './guests.js';
import { SAVED_FOLDER } from './suspension.js';

const OVERLAY = `${SAVED_FOLDER}/overlay`;
const CREATE_OVERLAY = `${DISK_FUNCTIONS}for file in $(disks_of "$1"); do qemu-img create -q -f qcow2 -F qcow2 -b "$file" "$2\${file#"$1"}"; done
[ ! -e "$1.firmware" ] || cp "$1.firmware" "$2.firmware"`;

export class DiskReader {
  readonly agent: GuestAgent;
  jail: Jail | undefined;
  #booted: Promise<void> | undefined;

  constructor(
    private readonly guests: Guests,
    private readonly guest: Guest,
  ) {
    this.agent = new GuestAgent(guest.name, { up() {}, down() {}, link() {} });
  }

  /** @throws DrvsError if it does not boot */
  open(): Promise<void> {
    this.#booted ??= this.#boot();
    return this.#booted;
  }

  /** The next reconciliation kills it. */
  close(): void {
    this.jail = undefined;
    this.agent.detach();
  }

  async #boot(): Promise<void> {
    const { guests, agent } = this;
    await guests.change(() => this.#start());
    await poll(() => agent.isUp || !agent.isAttached, {
      timeoutMs: EMULATED_BOOT_MS,
      intervalMs: 50,
      signal: guests.deps.signal,
    });
    if (!agent.isUp) throw agent.notResponding();
  }

  async #start(): Promise<void> {
    const { slices, spec } = this.guests;
    const { record } = this.guest;
    const { index, ...size } = layOutGuests(this.guests.rooms(), spec, 1)[0]!;
    const qemu = newJail(index);
    // This overlay rests on the guest's disk, not on the image.
    const hardware = record.saved!.hardware && { ...record.saved!.hardware, isOverlay: false };
    const instance = {
      ...record.saved!,
      ...size,
      qemu,
      hardware,
      growth: undefined,
      shares: [],
      applications: [],
    };
    await slices.run(index, CREATE_OVERLAY, guestStem(record.number), OVERLAY);
    await slices.call(index, 'vm.start', {
      name: qemu.name,
      command: guestCommand(record, instance, false, OVERLAY),
      memoryMiB: size.chargedMiB,
      slot: record.number,
    });
    await slices.openQmp(qemu, () => {}).call('cont');
    this.agent.attach(slices.open(index, `${qemu.name}.agent`));
    this.jail = qemu;
  }
}
