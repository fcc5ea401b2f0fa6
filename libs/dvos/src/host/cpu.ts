import { type CpuProfile, xsaveComponentsOf } from '@drvs/contracts';
import { readText } from './sysfs.js';

/** The x86 flags that stand for instructions. The others describe the platform, and differ between equal machines. */
const X86_INSTRUCTIONS =
  /^(sse|ssse|pni|avx|amx|apx|fma|f16c|bmi|aes|vaes|sha|v?pclmul|gfni|popcnt|abm|movbe|movdir|adx|rdrand|rdseed|rdtscp|rdpid|xsave|cx16|rtm|fsgsbase|pku|clflushopt|clwb|serialize|waitpkg|xop|tbm|lahf)/;

export const cpuFlags = (): string[] =>
  /^(?:flags|Features)\s*: (.*)/m.exec(readText('/proc/cpuinfo') ?? '')?.[1]?.split(' ') ?? [];

export const cpuVendor = (): string =>
  /^vendor_id\s*: (\S+)/m.exec(readText('/proc/cpuinfo') ?? '')?.[1] ?? '';

export function physicalAddressBits(): number | undefined {
  const bits = /(\d+) bits physical/.exec(readText('/proc/cpuinfo') ?? '')?.[1];
  return bits === undefined ? undefined : Number(bits);
}

/** As far as the kernel's flags tell. For the inventory, which must not need a compiler. */
export function listedCpu(): CpuProfile {
  const flags = cpuFlags();
  if (process.arch !== 'x64') return { architecture: process.arch, cpuFeatures: flags };
  return {
    architecture: process.arch,
    cpuFeatures: flags.filter((flag) => X86_INSTRUCTIONS.test(flag)),
    xsave: { components: xsaveComponentsOf(flags) },
  };
}
