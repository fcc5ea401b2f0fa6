/** This node's CPU as a moved task depends on it, and the registers that CRIU cannot save. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type CpuProfile, DrvsError, type Localizable, msg } from '@drvs/contracts';
import { listedCpu } from '../../../host/cpu.js';
import { execute } from '../../../host/programs.js';
import { initProgramFolder } from '../../../supervisor/host/init-program.js';

/** In the environment of an init whose task may enable AMX. It moves with the task, as its seccomp filter does. */
export const AMX_MARK = 'DRVS_AMX=on';

let measuredXsave: CpuProfile['xsave'];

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
  const refuse = (reason: Localizable, hint: Localizable): never => {
    throw new DrvsError('MigrationFailed', reason, {
      hint,
      details: { pinned: String(reason), isRefusedByCriu: true },
    });
  };
  const scalable = ['sve', 'sme'].filter((feature) => cpuFeatures.includes(feature));
  if (scalable.length > 0) {
    refuse(
      msg`CRIU cannot save the ${scalable.join(' and ').toUpperCase()} registers of its node's CPU`,
      msg`Boot the node with ${scalable.map((feature) => `arm64.no${feature}`).join(' ')}.`,
    );
  }
  if (!cpuFeatures.includes('amx_tile')) return;
  for (const pid of pids) {
    const environment = await readFile(`/proc/${pid}/environ`, 'latin1').catch(() => '');
    if (!environment.split('\0').includes(AMX_MARK)) continue;
    refuse(
      'it may be using AMX registers, which CRIU cannot save',
      msg`Start it on a node whose agent runs without ${AMX_MARK}.`,
    );
  }
}
