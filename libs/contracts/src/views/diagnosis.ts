import { z } from 'zod';

export const Finding = z.object({
  check: z.enum([
    'agent',
    'clock',
    'cgroups',
    'ports',
    'disk',
    'checkpoints',
    'programs',
    'guest-image',
    'pool',
    'certificates',
    'tls',
    'database',
    'redis',
    'course-accounts',
    'backups',
    'images',
    'pool-capacity',
  ]),
  subject: z.string().describe("A node's name, or `cluster`"),
  status: z.enum(['ok', 'warning', 'failed']),
  detail: z.string(),
  remedy: z.string().nullable(),
});
export type Finding = z.infer<typeof Finding>;

export const Verdict = Finding.pick({ status: true, detail: true, remedy: true });
export type Verdict = z.infer<typeof Verdict>;

export const DiagnosisView = z.object({
  isHealthy: z.boolean().describe('No check has failed; there may be warnings'),
  findings: z.array(Finding),
});
export type DiagnosisView = z.infer<typeof DiagnosisView>;
