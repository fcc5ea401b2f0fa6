import {
  capabilitiesOf,
  type DrvmView,
  guestStopMs,
  hardwareOf,
  shutdownSecondsOf,
  VmSpec,
} from '@drvs/contracts';
import { type Transaction } from '../../platform/database/database.js';

/** Undefined for a kind without guests. */
export function vmSpecOf({
  dvos,
  request,
}: {
  dvos: string;
  request?: unknown;
}): (VmSpec & { shutdownSeconds: number }) | undefined {
  if (!capabilitiesOf(dvos).guests) return undefined;
  const spec = VmSpec.parse((request as { vm?: unknown } | undefined)?.vm ?? {});
  return { ...spec, shutdownSeconds: shutdownSecondsOf(spec) };
}

/** The time that guests add to a stop of the DRVM. */
export async function readGuestStopMs(tx: Pick<Transaction, 'drvm'>, id: string): Promise<number> {
  const drvm = await tx.drvm.findUnique({ where: { id }, select: { dvos: true, request: true } });
  return drvm ? guestStopMs(vmSpecOf(drvm)) : 0;
}

/** What a DRVM's view shows of its guests. User data may hold secrets. */
export function guestSettingsOf(drvm: { dvos: string; request?: unknown }): Partial<DrvmView> | undefined {
  const spec = vmSpecOf(drvm);
  if (spec === undefined) return undefined;
  const { guests, memoryReplicas, shutdownSeconds } = spec;
  return { guests, memoryReplicas, shutdownSeconds, ...hardwareOf(spec) };
}
