import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpuMismatch, TaskProfile } from '@drvs/contracts';
import { describe, expect, test } from '@jest/globals';
import { listedCpu } from '../../../host/cpu.js';
import { AMX_MARK, requireSavableRegisters } from './cpu-profile.js';
import { nodeProfile, requireCompatible, taskProfile } from './task-profile.js';

const cpu = (flags, components?, bytes?) => ({
  architecture: 'x64',
  cpuFeatures: flags.split(' '),
  ...(components && { xsave: { components, bytes } }),
});
const HASWELL = cpu('avx avx2', 0x7, 832);
const SKYLAKE_DESKTOP = cpu('avx avx2 adx', 0x1f, 1088);
const ZEN3 = cpu('avx avx2 pku', 0x207, 2440);
const ZEN4 = cpu('avx avx2 pku avx512f', 0x2e7, 2440);
const ICE_LAKE = cpu('avx avx2 pku avx512f', 0x2e7, 2696);
const SAPPHIRE_RAPIDS = cpu('avx avx2 pku avx512f amx_tile', 0x6_02e7, 11_008);

test.each([
  [HASWELL, HASWELL, null],
  [HASWELL, cpu('avx avx2 adx', 0x7, 832), null],
  [ICE_LAKE, ZEN4, null],
  [ZEN4, ZEN3, 'lacks avx512f'],
  [HASWELL, ICE_LAKE, 'larger xsave area (it adds AVX-512, PKRU)'],
  [HASWELL, SKYLAKE_DESKTOP, 'it adds MPX'],
  [ZEN3, ZEN4, 'it adds AVX-512'],
  [ZEN4, ICE_LAKE, '2696 bytes instead of 2440'],
  [ICE_LAKE, SAPPHIRE_RAPIDS, 'it adds AMX'],
  // As 0.2.0 described a task.
  [cpu('avx avx2 adx'), SKYLAKE_DESKTOP, null],
  [cpu('avx avx2 pku'), ZEN4, 'it adds AVX-512'],
])('the mismatch of two CPUs (%#)', (source, target, expected) => {
  expect(cpuMismatch(source, target)?.toString() ?? null).toEqual(
    expected && expect.stringContaining(expected),
  );
});

(process.platform === 'linux' && process.arch === 'x64' ? describe : describe.skip)('this host', () => {
  test('refuses a task from a smaller xsave area, and takes its own with or without that figure', async () => {
    const node = await nodeProfile('key', 'sha256:1');
    const task = TaskProfile.parse(await taskProfile(node, [process.pid], 0));
    const { components, bytes } = task.xsave;
    expect(components & 0x7).toBe(0x7);
    expect(components & 0xe4).toBe(listedCpu().xsave.components & 0xe4);
    expect(bytes).toBeGreaterThanOrEqual(832);
    await requireCompatible(task, node);
    await requireCompatible({ ...task, xsave: undefined }, node);
    for (const xsave of [
      { components, bytes: bytes - 8 },
      { components: 0x3, bytes },
    ])
      await expect(requireCompatible({ ...task, xsave }, node)).rejects.toThrow('larger xsave area');
  }, 300_000);

  test('pins a task that may use registers which CRIU cannot save', async () => {
    const child = spawn('/bin/cat', { env: Object.fromEntries([AMX_MARK.split('=')]) });
    child.stdin.write('started');
    await once(child.stdout, 'data');
    const pinned = (host, pid) =>
      requireSavableRegisters(host, [pid]).then(
        () => null,
        ({ details }) => details.pinned,
      );
    const reasons = [
      await pinned(SAPPHIRE_RAPIDS, child.pid),
      await pinned(SAPPHIRE_RAPIDS, process.pid),
      await pinned(ICE_LAKE, child.pid),
      await pinned({ architecture: 'arm64', cpuFeatures: ['asimd', 'sve'] }, process.pid),
    ];
    child.stdin.end();
    expect(reasons).toEqual([expect.stringContaining('AMX'), null, null, expect.stringContaining('SVE')]);
  });
});
