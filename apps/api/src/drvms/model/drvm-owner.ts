import { z } from 'zod';
import type { Drvm } from '../../gen/client.js';

/** Stands for the owner of a private DRVM that has none. */
export const NOBODY = '00000000-0000-0000-0000-000000000000';

/** What nodes and backups record, so that a DRVM is still private when it is adopted or restored. */
export function recordedOwnerId({
  isPrivate,
  ownerId,
}: Pick<Drvm, 'isPrivate' | 'ownerId'>): string | undefined {
  return isPrivate ? (ownerId ?? NOBODY) : undefined;
}

export const OwnerReference = z.string().min(1).max(254);
