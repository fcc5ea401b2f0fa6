import { JobUsage } from '@drvs/contracts';
import { z } from 'zod';

/** As in Slurm's default. */
const HALF_LIFE_MS = 7 * 86_400_000;
const MAX_MONTHS = 24;

/** What one person's jobs have taken. */
export const Account = z.object({
  user: z.string(),
  /** For fair share, as it was at `at`. */
  charge: z.number(),
  at: z.number(),
  months: z.array(JobUsage.omit({ user: true })),
});
export type Account = z.infer<typeof Account>;

export const chargeOf = ({ charge, at }: Account, now: number): number =>
  charge * 0.5 ** (Math.max(0, now - at) / HALF_LIFE_MS);

export function addUsage(
  account: Account,
  charge: number,
  usage: Omit<JobUsage, 'user' | 'month'>,
  now: number,
): void {
  Object.assign(account, { charge: chargeOf(account, now) + charge, at: now });
  const month = new Date(now).toISOString().slice(0, 7);
  const sums = account.months.find((each) => each.month === month);
  if (sums === undefined) account.months = [{ month, ...usage }, ...account.months].slice(0, MAX_MONTHS);
  else for (const name of Object.keys(usage) as (keyof typeof usage)[]) sums[name] += usage[name];
}

/** As Slurm's classic algorithm: 1 without usage, and 0.5 for a person who has used exactly their share. */
export function sharesOf(
  { accounts }: { accounts: ReadonlyMap<string, Account> },
  user: string,
): { charge: number; share: number; usage: number; fairShare: number } {
  const now = Date.now();
  const total = accounts.values().reduce((sum, account) => sum + chargeOf(account, now), 0);
  const charge = accounts.has(user) ? chargeOf(accounts.get(user)!, now) : 0;
  const [share, usage] = [1 / (accounts.size + Number(!accounts.has(user))), total > 0 ? charge / total : 0];
  return { charge, share, usage, fairShare: 2 ** (-usage / share) };
}
