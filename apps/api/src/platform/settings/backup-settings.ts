import { dueTimes } from '@drvs/policy';
import { z } from 'zod';

/** What is shown in place of a secret; saved back, it would replace the only copy of the password. */
export const HIDDEN = '(set)';
const Text = z
  .string()
  .min(1)
  .max(1_000)
  .refine((text) => text !== HIDDEN, 'give the secret itself');

export const RepositorySetting = z
  .strictObject({
    location: Text.regex(
      /^(\/.+|s3:(https?:\/\/)?[^/@\s]+\/[^/\s]\S*)$/,
      'an absolute path on the API host, or s3:https://HOST/BUCKET[/PREFIX]',
    ).meta({ examples: ['/srv/backups/drvs'] }),
    /** Without one, a folder gets a generated password, which is kept in the folder. */
    password: Text.optional(),
    accessKeyId: Text.optional(),
    secretAccessKey: Text.optional(),
    region: Text.optional(),
  })
  .refine(
    // Without keys restic would look for credentials of the host.
    ({ location, password, accessKeyId, secretAccessKey }) =>
      !location.startsWith('s3:') || Boolean(password && accessKeyId && secretAccessKey),
    'an S3 repository needs a password, an access key id and a secret access key',
  );
export type RepositorySetting = z.infer<typeof RepositorySetting>;

const keep = z.int().min(0).max(1_000);

export const BackupSchedule = z
  .strictObject({
    cron: z.string().max(100),
    timeZone: z.string().max(64).default('UTC'),
    keepLast: keep.min(1).default(3),
    keepDaily: keep.default(7),
    keepWeekly: keep.default(4),
    keepMonthly: keep.default(6),
  })
  .superRefine(({ cron, timeZone }, context) => {
    try {
      if (dueTimes(cron, timeZone).after(Date.now()) === null) context.addIssue(`"${cron}" is never due`);
    } catch (error) {
      context.addIssue((error as Error).message);
    }
  });
export type BackupSchedule = z.infer<typeof BackupSchedule>;
