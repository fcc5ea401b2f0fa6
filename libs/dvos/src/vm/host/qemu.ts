/** This node's QEMU. */

import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type Accelerator, DrvsError, msg } from '@drvs/contracts';
import { fromDebian, programsFolder, reasonOf } from '@drvs/drvmm-core/host';
import { cpuFlags, cpuVendor, physicalAddressBits } from '../../host/cpu.js';
import { execute, program } from '../../host/programs.js';
import { type VmResult } from '../protocol.js';
import { BASE_CPU, cpuWith, parseMachineTypes } from '../qemu/cpu-model.js';

export const QEMU_PROGRAMS = ['qemu-system-x86_64', 'qemu-storage-daemon', 'qemu-img'] as const;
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

const runQemu = async (...args: string[]): Promise<string> =>
  execute('env', [...(await qemuCommand()), ...args], { timeoutMs: 20_000 });

const runsWithKvm = (...args: string[]): Promise<boolean> =>
  runQemu(...KVM_PROBE, ...args).then(
    () => true,
    () => false,
  );

/** @param model the node's DRVS_GUEST_CPU. @param flags those that the cluster's nodes share */
export async function describeQemu(
  model?: string,
  flags?: readonly string[],
): Promise<VmResult<'vm.describe'>> {
  const machines = parseMachineTypes(await runQemu('-machine', 'help'));
  // Some virtual nodes have a /dev/kvm that runs no guest.
  if (offersKvm()) probed = (await runsWithKvm()) ? 'kvm' : 'tcg';
  if (!hasKvm()) return { accelerator: 'tcg', cpu: model ?? BASE_CPU, machines };
  const vendor = cpuVendor();
  const best = flags && cpuWith(flags, vendor);
  const cpu = model ?? (best && (await runsWithKvm('-cpu', `${best},enforce`)) ? best : BASE_CPU);
  return { accelerator: 'kvm', cpu, machines, vendor, addressBits: physicalAddressBits() };
}

/** Finds or fetches OVMF. @returns its variables and its code */
export async function findFirmware(): Promise<string[]> {
  const fetched = join(programsFolder(), 'ovmf-debian');
  const find = (): string[] | undefined =>
    ['', fetched]
      .flatMap((root) =>
        ['_4M', ''].map((size) =>
          ['VARS', 'CODE'].map((part) => `${root}/usr/share/OVMF/OVMF_${part}${size}.fd`),
        ),
      )
      .find((files) => files.every((file) => existsSync(file)));
  const reason = find()
    ? ''
    : await fromDebian(fetched, 'ovmf', 'OVMF', () => {}).then(() => 'no apt', reasonOf);
  const files = find();
  if (files) return files;
  throw new DrvsError(
    'StateConflict',
    msg`this node has no UEFI firmware, and could not fetch it (${reason})`,
    {
      hint: 'Install the package ovmf on the node.',
    },
  );
}
