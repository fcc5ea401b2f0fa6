import { z } from 'zod';
import type { Localizable } from '../localizable/index.js';
import { LocalizableView } from './common.js';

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
    'cpus',
    'moves',
    'shared-accounts',
    'mail',
    'health',
  ]),
  subject: z.string().describe("A node's name, or `cluster`"),
  status: z.enum(['ok', 'warning', 'failed']),
  detail: z.string(),
  remedy: z.string().nullable(),
  detailText: LocalizableView.optional().describe('The detail, for translation'),
  remedyText: LocalizableView.optional().describe('The remedy, for translation'),
});
export type Finding = z.infer<typeof Finding>;

export const Verdict = Finding.omit({ check: true, subject: true });
export type Verdict = z.infer<typeof Verdict>;

export const verdictOf = (status: Verdict['status'], detail: Localizable, remedy?: Localizable): Verdict => ({
  status,
  detail: String(detail),
  remedy: remedy === undefined ? null : String(remedy),
  detailText: detail,
  ...(remedy !== undefined && { remedyText: remedy }),
});

export const DiagnosisView = z.object({
  isHealthy: z.boolean().describe('No check has failed; there may be warnings'),
  findings: z.array(Finding),
});
export type DiagnosisView = z.infer<typeof DiagnosisView>;
