import type { FeedbackView } from '@drvs/contracts';
import type { Prisma } from '../gen/client.js';
import type { Version } from './put-file.js';

/** What the column `submission.feedback` holds. */
export interface StoredFeedback extends Omit<FeedbackView, 'files' | 'attachments'> {
  /** Every version that was returned. Only these may be replaced by a later one. */
  returned: (Version & { path: string })[];
  /** A team's files. They are in `submitted_file`, because later members could read them in the DRVM. */
  attached?: { path: string; sha256: string }[];
}

export const feedbackFolderOf = (assignment: string): string => `/home/feedback/${assignment}`;

export const storedFeedback = (column: Prisma.JsonValue | undefined): StoredFeedback | null =>
  (column ?? null) as StoredFeedback | null;

export function feedbackViewOf(stored: StoredFeedback | null): FeedbackView | null {
  if (stored === null) return null;
  const { returned, attached = [], ...rest } = stored;
  return {
    ...rest,
    files: [...new Set(returned.map(({ path }) => path))].sort(),
    attachments: attached.map(({ path }) => path).sort(),
  };
}
