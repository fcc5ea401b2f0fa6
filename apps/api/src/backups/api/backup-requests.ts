import { BackupView } from '@drvs/contracts';
import { z } from 'zod';
import { PageQuery } from '../../platform/http/paging.js';
import { Overrides } from '../steps/drvm-definition.js';

const Reference = z.string().min(1).max(200);

export const BackupQuery = PageQuery.extend({
  drvm: Reference.optional().meta({ description: 'Its id, name or tenant~name; it may have been deleted' }),
  kind: BackupView.shape.kind.optional(),
});
export type BackupQuery = z.infer<typeof BackupQuery>;

export const NewBackup = z
  .strictObject({
    drvm: Reference.optional(),
    controlPlane: z.boolean().default(false),
    verify: z.boolean().default(false).meta({ description: 'Read it back afterwards' }),
  })
  .refine(
    ({ drvm, controlPlane }) => (drvm === undefined) === controlPlane,
    'give either drvm or controlPlane',
  )
  .meta({ example: { drvm: 'aula' } });
export type NewBackup = z.infer<typeof NewBackup>;

export const RestoreRequest = z
  .strictObject({
    into: Reference.optional().meta({
      description: 'Replace the files of this DRVM instead of the original',
    }),
    ifLost: z
      .boolean()
      .optional()
      .meta({ description: 'Leave the DRVM as it is unless its storage is lost' }),
    ifNewest: z.boolean().optional().meta({
      description:
        'Refuse if the repository has a newer backup of the DRVM, or may have one in unreadable snapshots',
    }),
    ...Overrides.shape,
  })
  .refine(
    ({ into, ifLost, ifNewest: _, ...overrides }) =>
      (into === undefined && !ifLost) || Object.keys(overrides).length === 0,
    'a name, department or size is for a new DRVM, and does not go with into or ifLost',
  )
  .meta({ example: { name: 'aula-copy' } });
export type RestoreRequest = z.infer<typeof RestoreRequest>;
