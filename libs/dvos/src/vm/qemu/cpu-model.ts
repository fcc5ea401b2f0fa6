/** The CPU model and the machine type that a guest boots with. */

/** x86-64-v2 with AES, which Intel's and AMD's servers have in common. */
export const BASE_CPU = 'qemu64,+aes,+pclmulqdq,+popcnt,+pni,+sse4.1,+sse4.2,+ssse3,-svm';
const DEFAULT_MACHINE = 'pc-i440fx-7.2';
export const DEFAULT_ADDRESS_BITS = 40;
/** Above the memory lie the window for PCI devices and, on AMD, a reserved range. */
const RESERVED_MIB = 64 * 1024;

/** The flags of /proc/cpuinfo that QEMU names alike: x86-64-v3 and v4, and some that speed a kernel up. */
const SAME_NAMES =
  `abm avx avx2 bmi1 bmi2 f16c fma movbe xsave avx512f avx512bw avx512cd avx512dq avx512vl pclmulqdq
  pcid pdpe1gb rdrand smap smep`.split(/\s+/);
/** The mitigations of Spectre, by vendor. */
const MITIGATIONS: Partial<Record<string, Partial<Record<string, string>>>> = {
  GenuineIntel: { ibpb: 'spec-ctrl', ssbd: 'ssbd', stibp: 'stibp', md_clear: 'md-clear' },
  AuthenticAMD: { ibpb: 'ibpb', ssbd: 'virt-ssbd' },
};

const qemuName = (flag: string, vendor: string): string | undefined =>
  SAME_NAMES.includes(flag) ? flag : MITIGATIONS[vendor]?.[flag];

/** Those of a node's flags that a guest may get. */
export const offeredFlags = (flags: readonly string[], vendor: string): string[] =>
  flags.filter((flag) => qemuName(flag, vendor) !== undefined).sort();

/**
 * OpenBLAS chooses its kernels for Intel by the model number, and uses only SSE on a Westmere whatever its flags.
 * These are the first models with each flag: Skylake-SP, Haswell and Sandy Bridge.
 */
const INTEL_MODELS = [
  ['avx512vl', 85],
  ['avx2', 60],
  ['avx', 42],
] as const;

/** For a guest under KVM. Westmere is x86-64-v2 with AES, and runs on both vendors. */
export function cpuWith(flags: readonly string[], vendor: string): string {
  const added = offeredFlags(flags, vendor).map((flag) => `+${qemuName(flag, vendor)}`);
  const model = vendor === 'GenuineIntel' && INTEL_MODELS.find(([flag]) => flags.includes(flag))?.[1];
  return ['Westmere', ...added, ...(model ? [`model=${model}`] : [])].join();
}

export const addressBitsFor = (memoryMiB: number): number =>
  Math.max(DEFAULT_ADDRESS_BITS, 20 + Math.ceil(Math.log2(memoryMiB + RESERVED_MIB)));

/** @param help the output of `-machine help`. @returns the usable types, oldest first, and deprecated ones last */
export function parseMachineTypes(help: string): string[] {
  const compare = (a: string, b: string): number => a.localeCompare(b, 'en', { numeric: true });
  return Array.from(help.matchAll(/^(pc-i440fx-[\d.]+)\s.*$/gm))
    .map(([line, name]) => ({ name: name!, rank: Number(line.includes('deprecated')) }))
    .filter(({ name }) => compare(name, DEFAULT_MACHINE) >= 0)
    .sort((a, b) => a.rank - b.rank || compare(a.name, b.name))
    .map(({ name }) => name);
}

/**
 * A guest keeps its type while all its nodes have it.
 * @param lists the types of the node where it boots, and then of its other nodes.
 */
export function chooseMachine(former: string | undefined, lists: string[][]): string {
  const [own = [], ...others] = lists;
  const shared = own.filter((name) => others.every((list) => list.includes(name)));
  const usable = shared.length > 0 ? shared : own;
  return usable.find((name) => name === former) ?? usable[0] ?? DEFAULT_MACHINE;
}
