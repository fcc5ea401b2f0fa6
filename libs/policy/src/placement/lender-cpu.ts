import type { ResourceAmounts } from '@drvs/contracts';

/** A lender only copies pages, as fast as the guest's CPUs ask for them. It has one thread for that. */
const LENDER = { fraction: 0.1, minMilli: 250, maxMilli: 1_000 };

/**
 * A DRVM's only guest runs in one slice, and the others lend it memory. Moves the CPU that they do not need to that slice.
 * @param maxMilli what the slice at that position may have on its node
 * @param guest its position; by default that of the most memory, where a guest boots
 */
export function giveCpuToGuest(
  amounts: readonly ResourceAmounts[],
  maxMilli: (position: number) => number,
  stepMilli = 1,
  guest = amounts.indexOf(
    amounts.toSorted((a, b) => b.memoryMiB - a.memoryMiB || b.cpuMilli - a.cpuMilli)[0]!,
  ),
): void {
  const totalMilli = amounts.reduce((sum, { cpuMilli }) => sum + cpuMilli, 0);
  const neededMilli = Math.min(LENDER.maxMilli, Math.max(LENDER.minMilli, totalMilli * LENDER.fraction));
  const own = amounts[guest]!;
  for (const lender of amounts.filter((each) => each !== own)) {
    const spareMilli = Math.min(lender.cpuMilli - neededMilli, maxMilli(guest) - own.cpuMilli);
    const movedMilli = Math.max(0, Math.floor(spareMilli / stepMilli) * stepMilli);
    lender.cpuMilli -= movedMilli;
    own.cpuMilli += movedMilli;
  }
}
