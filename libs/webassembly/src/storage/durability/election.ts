/** Which copy of a DRVM's files becomes the primary when no container serves. Pure: every container decides alike. */
import { compareVersions, HomePlace, type StorageReset, StorageVersion } from '@drvs/contracts';
import { z } from 'zod';
import { Copy, compareCopies } from './copies.js';

/** What a container says about itself. */
export const Report = z.object({
  index: z.int(),
  /** `busy`: it is a live replica, is becoming the primary, or is stopping. */
  role: z.enum(['primary', 'busy', 'idle']),
  place: HomePlace,
  /** The containers that it has a link to. */
  links: z.array(z.int()),
  committed: StorageVersion.nullable(),
  /** Its best one; reported only while it is idle. */
  copy: Copy.nullable(),
});
export type Report = z.infer<typeof Report>;

export interface Survey {
  readonly reports: readonly Report[];
  /** Containers that have not responded. */
  readonly absent: readonly number[];
  /** The last primary, and the replicas that were in sync with it. */
  readonly primary: number;
  readonly inSync: readonly number[];
  readonly reset: StorageReset | undefined;
  nameOf(index: number): string;
}

export type Verdict =
  | { kind: 'promote'; index: number; from: 'current' | StorageReset['from'] }
  /** `successor`: it would be promoted, if the absent primary had no image. */
  | { kind: 'wait' | 'lost'; reason: string; successor?: number };

export const isCurrent = (copy: Copy | null, committed: StorageVersion | null): boolean =>
  copy?.damage === null && (committed === null || compareVersions(copy.version, committed) >= 0);

export function elect(survey: Survey): Verdict {
  const { reports, absent, primary, inSync, reset, nameOf } = survey;
  const committed =
    reports
      .flatMap(({ committed }) => (committed ? [committed] : []))
      .sort(compareVersions)
      .at(-1) ?? null;
  const readable = reports
    .filter(({ copy }) => copy?.damage === null)
    .sort(
      (a, b) =>
        compareCopies(b.copy!, a.copy!) ||
        Number(b.index === primary) - Number(a.index === primary) ||
        a.index - b.index,
    );
  // A version proves that a copy is current only if no container is absent that might know a later one.
  const best = readable.find(
    ({ index, copy }) =>
      isCurrent(copy, committed) &&
      (index === primary || inSync.includes(index) || (absent.length === 0 && copy!.drvmId !== null)),
  );
  if (absent.includes(primary) && reports.some(({ links }) => links.includes(primary)))
    return { kind: 'wait', reason: `it is waiting for the primary on ${nameOf(primary)}` };
  const own = readable.find(({ index }) => index === primary)?.copy ?? null;
  if (own?.isSuspended && isCurrent(own, committed))
    return { kind: 'promote', index: primary, from: 'current' };
  if (best?.copy?.isSuspended && absent.includes(primary))
    return {
      kind: 'wait',
      reason: `it is waiting for ${nameOf(primary)}, which has its suspended programs`,
      successor: best.index,
    };
  if (best !== undefined) return { kind: 'promote', index: best.index, from: 'current' };
  const found =
    reports
      .filter(({ index, copy }) => index === primary || copy !== null)
      .map(({ index, copy }) => `${nameOf(index)}: ${describe(copy)}`)
      .join(', ') || 'all disks are empty';
  if (absent.length > 0)
    return {
      kind: 'wait',
      reason: `it is waiting for ${absent.map(nameOf).join(', ')}, as no other node has a current copy of the files (${found})`,
    };
  const allowed = reset !== undefined && reset.lineage > (committed?.[0] ?? 0) ? reset.from : null;
  if (allowed === 'stale' && readable[0]) return { kind: 'promote', index: readable[0].index, from: 'stale' };
  if (allowed === 'empty' || (committed === null && reports.every(({ copy }) => copy === null))) {
    const indexes = reports.map(({ index }) => index);
    return {
      kind: 'promote',
      index: indexes.includes(primary) ? primary : Math.min(...indexes),
      from: 'empty',
    };
  }
  return { kind: 'lost', reason: `its storage is lost: no node has a current copy of the files (${found})` };
}

export function describe(copy: Copy | null): string {
  if (copy === null) return 'the disk is empty';
  return copy.damage ?? `the copy is outdated, last changed ${new Date(copy.changedAt).toISOString()}`;
}
