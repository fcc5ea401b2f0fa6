import { DrvsError } from '@drvs/contracts';
import type { Transaction } from '../../platform/database/database.js';
import { findSpecifiedDrvm, type SpecifiedDrvm } from './container-spec.js';

const generationOf = ({ slices }: SpecifiedDrvm, index: number): bigint =>
  slices.find((slice) => slice.index === index)?.specGeneration ?? 0n;

/**
 * Loans, cordons and shares renew a slice's spec at any time, and their push can overtake the one that an operation sends. That
 * is then built again from the current rows. A node that is ahead of the database still fails it.
 */
export async function sendSpec<T>(
  tx: Pick<Transaction, 'drvm'>,
  drvm: SpecifiedDrvm,
  index: number,
  send: (drvm: SpecifiedDrvm) => Promise<T>,
): Promise<T> {
  try {
    return await send(drvm);
  } catch (error) {
    const current =
      DrvsError.from(error).code === 'StaleGeneration' && (await findSpecifiedDrvm(tx, drvm.id));
    if (!current || generationOf(current, index) <= generationOf(drvm, index)) throw error;
    return sendSpec(tx, current, index, send);
  }
}
