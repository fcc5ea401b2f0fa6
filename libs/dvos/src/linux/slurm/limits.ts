/** `--propagate`: which of the command's soft resource limits its job or step gets (native/limits.c). */
import { type Options, parsed } from './options.js';

const NAMES = ['AS', 'CORE', 'CPU', 'DATA', 'FSIZE', 'MEMLOCK', 'NOFILE', 'NPROC', 'RSS', 'STACK'];

function parseNames(text: string): string[] | null {
  const names = (text || 'ALL').toUpperCase().replaceAll('RLIMIT_', '').split(',');
  if (names.some((name) => !['ALL', 'NONE', ...NAMES].includes(name))) return null;
  return names.includes('ALL') ? NAMES : names;
}

/** @returns the variables of all limits; undefined for one that is not passed on. @throws JobError */
export function propagatedLimits(
  options: Options,
  env: Readonly<Record<string, string>>,
): Record<string, string | undefined> {
  const chosen = parsed(options, 'propagate', parseNames) ?? NAMES;
  return Object.fromEntries(
    NAMES.map((name) => [
      `SLURM_RLIMIT_${name}`,
      chosen.includes(name) ? env[`SLURM_RLIMIT_${name}`] : undefined,
    ]),
  );
}
