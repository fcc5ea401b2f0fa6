// When faults were injected. A request may fail, and a job may start again, only if a fault explains it.
const periods: { isLoss: boolean; from: number; to: number }[] = [];

/**
 * @param work injects the fault and ends when the site has recovered
 * @param isLoss whether running tasks are lost
 */
export async function duringFault(work, { isLoss = false } = {}) {
  const period = { isLoss, from: Date.now(), to: Number.POSITIVE_INFINITY };
  periods.push(period);
  await work();
  period.to = Date.now();
}

const overlapping = (from, to) => periods.filter((period) => period.from <= to && from <= period.to);

export const lossesBetween = (from, to) => overlapping(from, to).filter(({ isLoss }) => isLoss).length;

/** @returns whether the request was acknowledged. @throws its error, if there was no fault meanwhile */
export async function isAcknowledged(what, request) {
  const from = Date.now();
  try {
    await request();
    return true;
  } catch (cause) {
    const detail = `after ${Date.now() - from} ms: ${cause.message}`;
    if (overlapping(from, Date.now()).length === 0)
      throw new Error(`${what} failed without a fault, ${detail}`, { cause });
    process.stderr.write(`${what} failed during a fault, ${detail.replaceAll('\n', ' ')}\n`);
    return false;
  }
}
