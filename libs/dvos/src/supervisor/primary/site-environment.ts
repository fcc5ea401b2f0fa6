/** Defaults that depend on where and when a task starts. They are not stored with its command, whose own variables win. */

import { TASK_NETWORK } from '@drvs/contracts';
import { slotsOf } from '../init/settings.js';
import { variablePairs } from './image-environment.js';
import type { NodeLoad } from './placement.js';

/**
 * For runtimes that ask the kernel for the node's size. `nproc`, OpenBLAS, MKL and NumExpr fall back on OpenMP's variable, so
 * they also follow a user who sets only that. native/mpi-rank.c has the same list. The JVM gets `DRVS_SHARE`
 * through native/identity/share.c.
 */
export function shareEnvironment(
  slice: Pick<NodeLoad, 'cpuMilli' | 'memoryLimitBytes'> | undefined,
): Record<string, string> {
  if (slice === undefined) return {};
  const cpus = String(slotsOf(slice));
  return {
    DRVS_SHARE: `${cpus} ${slice.memoryLimitBytes}`,
    OMP_NUM_THREADS: cpus,
    GOMAXPROCS: cpus,
    RAYON_NUM_THREADS: cpus,
  };
}

/** The names of those variables of `shareEnvironment` that the user has left as they were. A job gets its own. */
export function unchangedShareVariables(env: Readonly<Record<string, string>>): string[] {
  const [cpus = 0, memoryLimitBytes = 0] = env.DRVS_SHARE?.split(' ').map(Number) ?? [];
  const defaults = shareEnvironment(cpus > 0 ? { cpuMilli: cpus * 1_000, memoryLimitBytes } : undefined);
  return Object.keys(defaults).filter((name) => env[name] === defaults[name]);
}

/** Programs disagree on the case of these names, so a command that sets one in either case gets neither. */
export function proxyEnvironment(
  proxy: string | null | undefined,
  own: Readonly<Record<string, string>>,
): Record<string, string> {
  if (!proxy) return {};
  const defaults = { http_proxy: proxy, https_proxy: proxy, no_proxy: `localhost,127.0.0.1,${TASK_NETWORK}` };
  return Object.fromEntries(
    Object.entries(defaults).flatMap(([name, value]) => {
      const names = [name, name.toUpperCase()];
      return names.some((each) => each in own) ? [] : names.map((each) => [each, value]);
    }),
  );
}

/** A driver's libraries are searched after the command's own. @param variables `NAME=value` */
export function withDeviceEnvironment(
  variables: readonly string[] | undefined,
  own: Readonly<Record<string, string>>,
): Record<string, string> {
  const added = Object.fromEntries(variablePairs(variables));
  const paths = [own.LD_LIBRARY_PATH, added.LD_LIBRARY_PATH].filter(Boolean);
  return { ...added, ...own, ...(paths.length > 0 && { LD_LIBRARY_PATH: paths.join(':') }) };
}
