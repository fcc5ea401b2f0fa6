import { spawnSync } from 'node:child_process';
import { guestCpuMismatch } from '@drvs/contracts';
import { expect, test } from '@jest/globals';
import { describeWith } from '../../../../../test/support/requirements.js';
import { requireCompatible } from '../primary/model.js';
import { processorArguments } from './command-line.js';
import { addressBitsFor, BASE_CPU, chooseMachine, cpuWith, parseMachineTypes } from './cpu-model.js';

const types = (...versions) => versions.map((version) => `pc-i440fx-${version}`);
const FLAGS =
  `abm avx avx2 bmi1 bmi2 f16c fma movbe xsave avx512f avx512bw avx512cd avx512dq avx512vl pclmulqdq pcid pdpe1gb rdrand
  smap smep ibpb ssbd stibp md_clear vmx`.split(/\s+/);

test('a guest gets the oldest machine type that its nodes share, and keeps it while they have it', () => {
  const recent = parseMachineTypes(
    'pc  PC (alias of pc-i440fx-11.1)\npc-i440fx-11.1  PC (default)\npc-i440fx-9.0  PC\npc-i440fx-7.2  PC (deprecated)\npc-i440fx-6.2  PC\n',
  );
  expect([
    chooseMachine(undefined, [recent]),
    chooseMachine(undefined, [recent, types('7.2')]),
    chooseMachine('pc-i440fx-7.2', [recent]),
    chooseMachine('pc-i440fx-7.2', [recent, types('11.1', '12.0')]),
  ]).toEqual(types('9.0', '7.2', '7.2', '11.1'));
});

test.each([
  [{ machines: types('12.0') }, 'lacks the machine type'],
  [{ accelerator: 'tcg' }, 'no KVM'],
  [{ vendor: 'AuthenticAMD' }, 'AuthenticAMD, not GenuineIntel'],
  [{ addressBits: 39 }, 'needs 41 address bits'],
])('a move to %j is refused beforehand', (difference, cause) => {
  const model = { machine: 'pc-i440fx-7.2', vendor: 'GenuineIntel' };
  const host = { accelerator: 'kvm', machines: types('7.2'), vendor: 'GenuineIntel', addressBits: 46 };
  const instance = { accelerator: 'kvm', memoryMiB: 1_100 * 1_024 };
  requireCompatible(host, model, instance);
  expect(() => requireCompatible({ ...host, ...difference }, model, instance)).toThrow(cause);
});

test('plans move no guest under KVM between Intel and AMD', () => {
  const [intel, amd] = ['GenuineIntel', 'AuthenticAMD'].map((vendor) => ({
    guests: { hasKvm: true, vendor },
  }));
  expect([guestCpuMismatch(intel, intel), String(guestCpuMismatch(intel, amd))]).toEqual([
    null,
    expect.stringContaining('AuthenticAMD'),
  ]);
});

test.each([
  ['GenuineIntel', FLAGS, '85'],
  ['GenuineIntel', ['avx', 'avx2'], '60'],
  ['GenuineIntel', ['avx'], '42'],
  ['GenuineIntel', ['pcid'], undefined],
  ['AuthenticAMD', FLAGS, undefined],
])('the model number on %s lets OpenBLAS use the flags (%#)', (vendor, flags, model) => {
  expect(/model=(\d+)/.exec(cpuWith(flags, vendor))?.[1]).toBe(model);
});

describeWith('qemu')('QEMU', () => {
  test.each(['GenuineIntel', 'AuthenticAMD'])('knows the flags of %s, and addresses 1,100 GiB', (vendor) => {
    const cpu = `${cpuWith(FLAGS, vendor)},phys-bits=${addressBitsFor(1_100 * 1_024)}`;
    const options = `-S -nodefaults -display none -monitor stdio -m 64M,slots=1,maxmem=1100G -cpu ${cpu}`;
    const { status, stderr } = spawnSync('qemu-system-x86_64', options.split(' '), {
      input: 'quit\n',
      encoding: 'utf8',
    });
    expect({ status, stderr }).toEqual({ status: 0, stderr });
    expect(cpu).not.toContain('vmx');
  });

  test("starts a Windows guest's clock in local time, and knows the enlightenments that it gets under KVM", () => {
    const qemu = (args, input) => spawnSync('qemu-system-x86_64', args, { input, encoding: 'utf8' }).stdout;
    const argumentsFor = (accelerator, osType) =>
      processorArguments(
        BASE_CPU,
        { accelerator, hardware: { osType } },
        Temporal.PlainDateTime.from('2027-07-01T14:30:00.5'),
      );
    const monitor = '-S -nodefaults -display none -monitor stdio'.split(' ');
    expect(
      qemu([...monitor, ...argumentsFor('tcg', 'windows')], 'qom-get /machine rtc-time\nquit\n'),
    ).toContain('"tm_hour": 14');
    const known = qemu(['-device', 'qemu64-x86_64-cpu,help']).match(/hv-[\w-]+/g);
    expect(known).toEqual(expect.arrayContaining(argumentsFor('kvm', 'windows')[1].match(/hv-\w+/g)));
    expect(argumentsFor('kvm', 'other')).toEqual(['-cpu', `${BASE_CPU},enforce`]);
  });
});
