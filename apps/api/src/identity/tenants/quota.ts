import {
  DrvsError,
  joinMessages,
  type Localizable,
  msg,
  RESOURCE_CLASSES,
  type ResourceAmounts,
  type ResourceClass,
} from '@drvs/contracts';

/** An amount of a class, as a sentence has it. */
export const AMOUNT_TEXT: Record<ResourceClass, (amount: number) => Localizable> = {
  cpuMilli: (amount) => `${amount / 1000} vCPU`,
  memoryMiB: (amount) => msg`${amount} MiB of memory`,
  diskGiB: (amount) => msg`${amount} GiB of disk`,
  networkMbps: (amount) => `${amount} Mbit/s`,
};

/** @throws DrvsError QuotaExceeded with the numbers of each class that would go over. */
export function requireQuota(
  tenant: string,
  quota: Record<ResourceClass, number | null>,
  used: ResourceAmounts,
  asked: ResourceAmounts,
): void {
  const over = RESOURCE_CLASSES.flatMap((name) => {
    const limit = quota[name];
    if (limit === null || used[name] + asked[name] <= limit) return [];
    return [
      {
        class: name,
        quota: limit,
        used: used[name],
        requested: asked[name],
        left: Math.max(0, limit - used[name]),
      },
    ];
  });
  if (over.length === 0) return;
  const summary = over.map(
    ({ class: name, quota: limit, used: held, requested }) =>
      msg`${AMOUNT_TEXT[name](requested)} requested, ${AMOUNT_TEXT[name](held)} of ${AMOUNT_TEXT[name](limit)} allocated`,
  );
  throw new DrvsError(
    'QuotaExceeded',
    msg`the quota of ${tenant} is insufficient: ${joinMessages(summary, '; ')}`,
    {
      hint: msg`${joinMessages(
        over.map(({ class: name, left }) => AMOUNT_TEXT[name](left)),
        ', ',
      )} left. Ask for less, delete a DRVM, or have the quota raised.`,
      details: { over },
    },
  );
}
