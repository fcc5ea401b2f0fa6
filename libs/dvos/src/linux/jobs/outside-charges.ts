import { isGoverned } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { shareOf } from '@drvs/policy';
import { CapacityDeps, jobSlices } from './capacity.js';
import { JobDeps } from './job-deps.js';
import { TASK_USER } from './job-environment.js';
import { Account, chargeOf } from './job-usage.js';

const SAVE_EVERY_MS = 60_000;
/** A longer gap between passes was a suspension. */
const MAX_GAP_MS = 10_000;

/** @returns a function for each pass, which adds what people use outside the queue to their fair-share charge */
export function outsideCharges(deps: CapacityDeps & JobDeps<'spec'>): () => void {
  const unsaved = new Set<Account>();
  let [lastMs, save] = [performance.now(), new Deadline(SAVE_EVERY_MS)];
  return () => {
    const { table } = deps.jobs;
    const elapsedMs = Math.min(MAX_GAP_MS, performance.now() - lastMs);
    lastMs = performance.now();
    if (!isGoverned(deps.spec().linux)) return;
    const sizes = jobSlices(deps).map(({ size }) => size);
    const tasks = deps.table
      .alive()
      .filter(({ record, state }) => state === 'running' && !record.reservation);
    for (const [user, own] of Map.groupBy(tasks, ({ record }) => record.user ?? TASK_USER)) {
      const parts = own.map(({ cpus, memoryBytes }) => ({
        node: '',
        cpus: cpus ?? 0,
        memoryMiB: memoryBytes / 2 ** 20,
        gpus: 0,
      }));
      const account = table.accounts.get(user) ?? { user, charge: 0, at: 0, months: [] };
      Object.assign(account, {
        charge: chargeOf(account, Date.now()) + elapsedMs * shareOf(parts, sizes),
        at: Date.now(),
      });
      table.accounts.set(user, account);
      unsaved.add(account);
    }
    if (!save.hasPassed || unsaved.size === 0) return;
    table.saveLater(...unsaved);
    unsaved.clear();
    save = new Deadline(SAVE_EVERY_MS);
  };
}
