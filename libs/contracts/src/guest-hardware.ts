/** The virtual hardware of guests, and their cloud-init data. */

import { z } from 'zod';

export const GuestHardware = z.object({
  firmware: z.enum(['bios', 'uefi']).describe('For vm: by default that of the image'),
  diskBus: z.enum(['virtio', 'sata']).describe('For vm: by default that of the image'),
  networkCard: z.enum(['virtio', 'e1000']).describe('For vm: by default that of the image'),
  osType: z
    .enum(['other', 'windows'])
    .optional()
    .describe(
      "For vm: windows gets a clock in local time, and Hyper-V's interfaces; by default that of the image",
    ),
  cdrom: z
    .boolean()
    .describe('For vm: the image is an installation CD, and disks begin empty; set for an ISO'),
});
export type GuestHardware = z.infer<typeof GuestHardware>;

/** Fills in the defaults, and drops all other fields. */
export const hardwareOf = ({
  firmware = 'bios',
  diskBus = 'virtio',
  networkCard = 'virtio',
  osType,
  cdrom = false,
}: Partial<GuestHardware>): GuestHardware => ({
  firmware,
  diskBus,
  networkCard,
  ...(osType && { osType }),
  cdrom,
});

export const MAX_GUEST_DISKS = 16;

/** What a disk image needs of a guest. */
export const DiskFacts = GuestHardware.extend({
  virtualBytes: z.number().min(0).describe('Of all its disks'),
  disks: z.int().min(2).optional().describe('Their number, if it has several'),
});
export type DiskFacts = z.infer<typeof DiskFacts>;

export const MAX_USER_DATA_BYTES = 16_384;
export const UserData = z
  .string()
  .max(MAX_USER_DATA_BYTES)
  .describe("For vm: cloud-init's user data for the first boot, as `#cloud-config` or a script");
