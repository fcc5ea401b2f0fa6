/** Converts what people type into the notation of sbatch. Each function returns null for a text that it cannot read. */
import { InputError, parseDurationSeconds, parseMemoryMiB } from '@drvs/input';

function unlessInvalid(convert: () => string): string | null {
  try {
    return convert();
  } catch (error) {
    if (error instanceof InputError) return null;
    throw error;
  }
}

/** As in Slurm, `G` is GiB, and a number without a unit is MiB. */
export function slurmMemory(text: string): string | null {
  if (/^\d+[KMGT]?$/i.test(text)) return text;
  const binary = text.replace(/([KMGT])B?$/i, '$1i');
  return unlessInvalid(() => `${parseMemoryMiB(binary, { unit: 'MiB', allowsZero: true })}M`);
}

export function slurmTime(text: string): string | null {
  if (/^((\d+-)?\d+(:\d+){0,2}|-1|infinite|unlimited)$/i.test(text)) return text;
  return unlessInvalid(() => `${Math.ceil(parseDurationSeconds(text) / 60)}`);
}
