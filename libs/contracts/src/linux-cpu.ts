/** Whether a native program that has run on one CPU can continue on another. Agents enforce it, and planners plan by it. */

import { z } from 'zod';
import { type Localizable, msg } from './localizable/index.js';

export const CpuProfile = z.object({
  architecture: z.string().max(20),
  cpuFeatures: z.array(z.string().max(50)).max(500),
  /** Of x86: the register state that `xsave` stores. `components` is XCR0. Absent from 0.2.0 and its checkpoints. */
  xsave: z.object({ components: z.int().min(0), bytes: z.int().min(0).optional() }).optional(),
  /** What its guests boot with. `model` is absent for the default one, which has the `flags` that all nodes share. */
  guests: z
    .object({
      hasKvm: z.boolean(),
      model: z.string().optional(),
      vendor: z.string().optional(),
      flags: z.array(z.string()).optional(),
    })
    .optional(),
});
export type CpuProfile = z.infer<typeof CpuProfile>;

const XSAVE_COMPONENTS = [
  { name: 'AVX', flag: 'avx', bits: 0x4 },
  { name: 'MPX', flag: 'mpx', bits: 0x18 },
  { name: 'AVX-512', flag: 'avx512f', bits: 0xe0 },
  { name: 'PKRU', flag: 'pku', bits: 0x200 },
  { name: 'AMX', flag: 'amx_tile', bits: 0x6_0000 },
  { name: 'APX', flag: 'apx', bits: 0x8_0000 },
];
const MAX_NAMED_FEATURES = 5;

/** The components beyond SSE that these flags of /proc/cpuinfo imply. */
export const xsaveComponentsOf = (flags: readonly string[]): number =>
  XSAVE_COMPONENTS.reduce((all, { flag, bits }) => (flags.includes(flag) ? all | bits : all), 0);

/** @returns why a task of `source` must not run on `target`; null if it may */
export function cpuMismatch(source: CpuProfile, target: CpuProfile): Localizable | null {
  if (source.architecture !== target.architecture)
    return msg`the target's architecture is ${target.architecture}, not ${source.architecture}`;
  return missingFeatures(source, target) ?? largerXsaveArea(source, target);
}

function missingFeatures(source: CpuProfile, target: CpuProfile): Localizable | null {
  const lacking = source.cpuFeatures.filter((feature) => !target.cpuFeatures.includes(feature));
  if (lacking.length === 0) return null;
  const rest = lacking.length - MAX_NAMED_FEATURES;
  return msg`the target's CPU lacks ${lacking.slice(0, MAX_NAMED_FEATURES).join(', ')}${rest > 0 ? msg` and ${rest} more` : ''}`;
}

/** A guest keeps its accelerator and CPU model until it boots again. */
export function guestCpuMismatch(source: CpuProfile, target: CpuProfile): Localizable | null {
  if (!source.guests?.hasKvm || !target.guests) return null;
  if (!target.guests.hasKvm) return msg`the target has no KVM`;
  const { model, vendor } = source.guests;
  if (vendor && target.guests.vendor && vendor !== target.guests.vendor)
    return msg`the target's CPU is from ${target.guests.vendor}, not ${vendor}`;
  return model === undefined || model === target.guests.model ? null : missingFeatures(source, target);
}

export type CpuRule = (source: CpuProfile, target: CpuProfile) => Localizable | null;

/**
 * glibc sizes its stack buffer for `xsave` once, when a program starts, and a larger area overruns it. The size alone does not
 * tell: glibc uses the compacted format, and AMD's Zen 3 and Zen 4 report the same size although only one has AVX-512.
 */
function largerXsaveArea(source: CpuProfile, target: CpuProfile): Localizable | null {
  const added =
    source.xsave && target.xsave
      ? target.xsave.components & ~source.xsave.components
      : xsaveComponentsOf(target.cpuFeatures) & ~xsaveComponentsOf(source.cpuFeatures);
  const [had, has] = [source.xsave?.bytes ?? Number.POSITIVE_INFINITY, target.xsave?.bytes ?? 0];
  if (added === 0 && has <= had) return null;
  const names = XSAVE_COMPONENTS.filter(({ bits }) => added & bits).map(({ name }) => name);
  const more = names.length > 0 ? msg`it adds ${names.join(', ')}` : msg`${has} bytes instead of ${had}`;
  return msg`the target's CPU has a larger xsave area (${more}), which would corrupt the task's stack`;
}
