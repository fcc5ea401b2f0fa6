import { z } from 'zod';
import { ApplicationName } from '../applications.js';
import { Timestamp } from './common.js';
import { DrvmView } from './drvms.js';
import { DRVM_ACCESS, SHARE_ACCESS } from './enumerations.js';

export const GroupView = z.object({
  id: z.string(),
  name: z.string(),
  tenant: z.string(),
  members: z.array(z.string()).describe('User names'),
  createdAt: Timestamp,
  generation: z.int(),
});
export type GroupView = z.infer<typeof GroupView>;

const Access = z
  .enum(DRVM_ACCESS)
  .describe("The caller's access. Each level includes those before it; `none` shows records, not contents");

export const SharingView = z.object({
  drvm: z.string(),
  drvmId: z.string(),
  owner: DrvmView.shape.owner,
  isPrivate: DrvmView.shape.isPrivate,
  course: z.string().nullable().describe('The course whose staff reach the DRVM without a share'),
  access: Access,
  shares: z.array(
    z.object({
      grantee: z.string().describe("A user's name, group:NAME or department:NAME"),
      access: z.enum(SHARE_ACCESS),
    }),
  ),
  generation: z.int().describe('The generation of the DRVM'),
});
export type SharingView = z.infer<typeof SharingView>;

export const PersonalQuotaView = z
  .object({
    drvms: z.int(),
    cpu: z.number().nullable(),
    memoryMiB: z.int().nullable(),
    diskGiB: z.int().nullable(),
  })
  .describe('What one member may own in total; null is no limit');
export type PersonalQuotaView = z.infer<typeof PersonalQuotaView>;

export const SelfServiceView = z.object({
  tenant: z.string(),
  personalQuota: PersonalQuotaView.nullable().describe('Null when members cannot create DRVMs'),
});
export type SelfServiceView = z.infer<typeof SelfServiceView>;

export const HomeView = z.object({
  drvms: z
    .array(
      DrvmView.pick({
        id: true,
        name: true,
        tenant: true,
        dvos: true,
        state: true,
        owner: true,
        onDemand: true,
        detail: true,
        detailText: true,
      }).extend({
        suspended: DrvmView.shape.suspended,
        access: Access,
        memoryMiB: z.int(),
        diskGiB: z.int(),
        usedDiskMiB: z.int().nullable().describe('In its storage pool, as last measured'),
        expiresAt: Timestamp.nullable().describe('When its lease ends and it is stopped'),
        deletesAt: Timestamp.nullable().describe('When it is deleted with its files'),
        applications: z.array(ApplicationName),
        idle: z
          .object({ action: z.string(), afterSeconds: z.int() })
          .nullable()
          .describe('What happens when nobody uses it'),
        course: z.string().nullable(),
        assignments: z
          .array(z.object({ name: z.string(), path: z.string(), dueAt: Timestamp }))
          .describe('Those that are not due yet'),
      }),
    )
    .describe("The caller's own, those shared with the caller, then those without an owner"),
  total: z.int().describe('More than are listed when there are over 200'),
  personalQuota: PersonalQuotaView.nullable().describe(
    'Null unless the caller is a member who may create DRVMs',
  ),
  teaches: z.array(z.string()).describe('The courses of which the caller is a teacher or an assistant'),
  owned: z.object({ drvms: z.int(), cpu: z.number(), memoryMiB: z.int(), diskGiB: z.int() }),
  templates: z.array(z.string()).describe('Those from which the caller may create within the personal quota'),
});
export type HomeView = z.infer<typeof HomeView>;
