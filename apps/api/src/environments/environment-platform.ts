/** Chooses the platform that an environment is solved for, so that it runs on every node. It does no I/O. */
import { CpuProfile, isOfPip, NodeLibraries, type Platform } from '@drvs/contracts';
import { z } from 'zod';

/** What the levels 2, 3 and 4 of x86-64 add, as /proc/cpuinfo names it. */
const X86_LEVELS = [
  'cx16 lahf_lm popcnt pni ssse3 sse4_1 sse4_2',
  'avx avx2 bmi1 bmi2 f16c fma abm movbe xsave',
  'avx512f avx512bw avx512cd avx512dq avx512vl',
].map((flags) => flags.split(' '));
/** For CUDA builds on a site without a driver. They also run on a CPU. */
const ASSUMED_CUDA = '12.0';
const ANY_CUDA = '99.0';

/** The part of a node's inventory that decides which builds run there. */
export const NodePlatform = z.object({
  arch: z.string(),
  cpu: CpuProfile.optional(),
  libraries: NodeLibraries.optional(),
});
export type NodePlatform = z.infer<typeof NodePlatform>;

export const compareVersions = (a = '', b = ''): number => a.localeCompare(b, 'en', { numeric: true });

const oldest = (versions: readonly (string | undefined)[]): string | undefined =>
  versions.filter(Boolean).sort(compareVersions)[0];

function x86Level({ cpu }: NodePlatform): number {
  const lacking = X86_LEVELS.findIndex((flags) => !flags.every((flag) => cpu?.cpuFeatures.includes(flag)));
  return 1 + (lacking < 0 ? X86_LEVELS.length : lacking);
}

/** An environment has one architecture, which is that of most nodes. */
export const ofMainArchitecture = <Node extends NodePlatform>(nodes: readonly Node[]): Node[] =>
  [...Map.groupBy(nodes, ({ arch }) => arch).values()].sort((a, b) => b.length - a.length)[0] ?? [];

/** Nodes without a GPU driver set no limit on CUDA. @param nodes of one architecture */
export function commonPlatform(nodes: readonly NodePlatform[], specs: readonly string[]): Platform {
  const level = Math.min(...nodes.map(x86Level));
  const asksForCuda = specs.some((spec) => !isOfPip(spec) && /cuda|-gpu\b/.test(spec));
  return {
    microarchitecture: { x64: level > 1 ? `x86_64_v${level}` : 'x86_64', arm64: 'aarch64' }[
      nodes[0]?.arch ?? ''
    ],
    glibc: oldest(nodes.map(({ libraries }) => libraries?.glibc)),
    // Without any, the solver would choose a build from the years before packages named this need.
    cuda: oldest(nodes.map(({ libraries }) => libraries?.cuda)) ?? (asksForCuda ? ASSUMED_CUDA : undefined),
  };
}

/** For a list of exact packages. No driver can change it, and a version that is repaired is in use already. */
export const platformOfExact = (common: Platform, isRepair: boolean): Platform => ({
  ...(!isRepair && common),
  cuda: ANY_CUDA,
});
