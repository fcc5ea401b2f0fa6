/** What follows from a node's health checks. It does no I/O. */
import { type HealthItem, HealthView, type Localizable, msg, reviveMessage } from '@drvs/contracts';
import { z } from 'zod';

/** The part of the nodes that health checks may keep cordoned. */
const MAX_CORDONED_SHARE = 0.25;
const RETURN_AFTER_MS = 300_000;
/** A node that is cordoned this often within the window returns only when an administrator says so. */
const FLAPPING = { cordons: 3, windowMs: 86_400_000 };

/** The column `health` of a node. Times are in ms since 1970. */
export const HealthRecord = HealthView.extend({
  cordonedAt: z.array(z.number()),
  passingSince: z.number().optional(),
  /** When the last automatic drain began, until its slices are brought back. */
  drainedAt: z.number().optional(),
});
export type HealthRecord = z.infer<typeof HealthRecord>;

export const faultsIn = (items: readonly HealthItem[]): HealthItem[] => items.filter(({ passed }) => !passed);

/**
 * The first fault that is the node's own, or why it has none. One that all compared nodes share lies with a server or a script.
 * One that only one person's jobs have met may be theirs, and must not take the node from others.
 */
export function verdictOn(
  items: readonly HealthItem[],
  others: readonly HealthItem[][],
): HealthItem | 'common' | 'person' {
  const unshared = faultsIn(items).filter(({ name }) => {
    const compared = others.flat().filter((item) => item.name === name);
    return compared.length === 0 || compared.some(({ passed }) => passed);
  });
  return unshared.find(({ isOfOnePerson }) => !isOfOnePerson) ?? (unshared.length > 0 ? 'person' : 'common');
}

/** @param counts `open` includes the node itself */
export const mayCordon = (counts: { all: number; open: number; automatic: number }): boolean =>
  counts.open > 1 && counts.automatic < Math.max(1, Math.floor(counts.all * MAX_CORDONED_SHARE));

export const recentCordons = (times: readonly number[], nowMs: number): number[] =>
  times.filter((at) => at > nowMs - FLAPPING.windowMs);

/** For a node that a health check has cordoned. */
export const isDueToReturn = ({ passingSince, cordonedAt }: HealthRecord, nowMs: number): boolean =>
  passingSince !== undefined &&
  nowMs - passingSince >= RETURN_AFTER_MS &&
  cordonedAt.length < FLAPPING.cordons;

/** Every user of the node reads the reason, so it does not name a folder, which may be another department's. */
export function reasonFor(
  { name, detail, detailText }: HealthItem,
  cordonedAt: readonly number[],
): Localizable {
  const cause = reviveMessage(detail, detailText);
  const reason =
    name === 'folders'
      ? msg`a site folder cannot be used`
      : name === 'prolog' || name === 'epilog'
        ? msg`${name}: ${cause}`
        : cause;
  return cordonedAt.length < FLAPPING.cordons
    ? reason
    : msg`${reason} (cordoned ${cordonedAt.length} times within a day, so it waits for an administrator)`;
}
