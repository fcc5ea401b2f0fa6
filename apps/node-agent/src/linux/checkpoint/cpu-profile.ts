/** This node's CPU as a moved task depends on it, and the registers that CRIU cannot save. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type CpuProfile, DrvsError, xsaveComponentsOf } from '@drvs/contracts';
import { readText } from '../../inventory/sysfs.js';
import { initProgramFolder } from '../init-program.js';
import { execute } from '../programs.js';

/** The x86 flags that stand for instructions. The others describe the platform, and differ between equal machines. */
const X86_INSTRUCTIONS =
  /^(sse|ssse|pni|avx|amx|apx|fma|f16c|bmi|aes|vaes|sha|v?pclmul|gfni|popcnt|abm|movbe|movdir|adx|rdrand|rdseed|rdtscp|rdpid|xsave|cx16|rtm|fsgsbase|pku|clflushopt|clwb|serialize|waitpkg|xop|tbm|lahf)/;
/** In the environment of an init whose task may enable AMX. It moves with the task, as its seccomp filter does. */
export const AMX_MARK = 'DRVS_AMX=on';

let measuredXsave: CpuProfile['xsave'];

const cpuFlags = (): string[] =>
  /^(?:flags|Features)\s*: (.*)/m.exec(readText('/proc/cpuinfo') ?? '')?.[1]?.split(' ') ?? [];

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

/** With the xsave area as the CPU itself reports it. */
export async function measuredCpu(): Promise<CpuProfile> {
  if (process.arch !== 'x64') return listedCpu();
  measuredXsave ??= JSON.parse(await execute(join(await initProgramFolder(), 'drvs-init'), ['xsave']));
  return { ...listedCpu(), xsave: measuredXsave };
}

/**
 * Any program may be using SVE or SME, since glibc's own string functions do. AMX takes a permission, which seccomp.ts withholds.
 * @param pids of a task's processes on the host
 * @throws DrvsError MigrationFailed, with `details.pinned`
 */
export async function requireSavableRegisters(
  { cpuFeatures }: CpuProfile,
  pids: readonly number[],
): Promise<void> {
  const refuse = (pinned: string, hint: string): never => {
    throw new DrvsError('MigrationFailed', pinned, { hint, details: { pinned } });
  };
  const scalable = ['sve', 'sme'].filter((feature) => cpuFeatures.includes(feature));
  if (scalable.length > 0) {
    refuse(
      `CRIU cannot save the ${scalable.join(' and ').toUpperCase()} registers of its node's CPU`,
      `Boot the node with ${scalable.map((feature) => `arm64.no${feature}`).join(' ')}.`,
    );
  }
  if (!cpuFeatures.includes('amx_tile')) return;
  for (const pid of pids) {
    const environment = await readFile(`/proc/${pid}/environ`, 'latin1').catch(() => '');
    if (!environment.split('\0').includes(AMX_MARK)) continue;
    refuse(
      'it may be using AMX registers, which CRIU cannot save',
      `Start it on a node whose agent runs without ${AMX_MARK}.`,
    );
  }
}
