/** This node's QEMU. */

import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Accelerator } from '@drvs/contracts';
import { programsFolder } from '@drvs/drvmm-core/host';
import { cpuFlags } from '../../host/cpu.js';
import { execute, program } from '../../host/programs.js';

export const QEMU_PROGRAMS = ['qemu-system-x86_64', 'qemu-storage-daemon', 'qemu-img'] as const;
/** x86-64-v2 with AES, which Intel's and AMD's servers have in common. */
export const DEFAULT_GUEST_CPU = 'qemu64,+aes,+pclmulqdq,+popcnt,+pni,+sse4.1,+sse4.2,+ssse3,-svm';
/** The firmware finds no disk, and ends the machine. */
const KVM_PROBE = '-accel kvm -nodefaults -display none -no-reboot -boot reboot-timeout=0'.split(' ');

/** One that was unpacked from Debian's packages must be told where its firmware is. */
export async function qemuCommand(): Promise<string[]> {
  const path = await program('qemu-system-x86_64');
  if (!path.startsWith(programsFolder())) return [path];
  const usr = `${dirname(path)}/usr`;
  return [
    'env',
    `QEMU_MODULE_DIR=${usr}/lib/x86_64-linux-gnu/qemu`,
    path,
    '-L',
    `${usr}/share/qemu`,
    '-L',
    `${usr}/share/seabios`,
  ];
}

const offersKvm = (): boolean =>
  existsSync('/dev/kvm') && cpuFlags().some((flag) => flag === 'vmx' || flag === 'svm');
let probed: Accelerator | undefined;

/** As far as is known without running QEMU. */
export const hasKvm = (): boolean => probed !== 'tcg' && offersKvm();

/** Some virtual nodes have a /dev/kvm that runs no guest. */
export async function findAccelerator(): Promise<Accelerator> {
  if (!offersKvm()) return 'tcg';
  probed = await execute('env', [...(await qemuCommand()), ...KVM_PROBE], { timeoutMs: 20_000 }).then(
    (): Accelerator => 'kvm',
    (): Accelerator => 'tcg',
  );
  return probed;
}
