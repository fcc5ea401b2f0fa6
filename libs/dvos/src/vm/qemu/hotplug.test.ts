import { execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import { poll } from '@drvs/drvmm-core/async';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { describeAsRoot, describeWith } from '../../../../../test/support/requirements.js';
import { qemuCommand } from '../host/qemu.js';
import { addCpus, CODE_CACHE_MIB } from './hotplug.js';
import { Qmp } from './qmp.js';

jest.setTimeout(120_000);

/** A boot sector that keeps rewriting itself, so that QEMU keeps translating it. */
const FILLS_THE_CACHE = `.code16
again: incw patch + 0x7c01
  jmp patch
patch: mov $0, %ax
  .fill 400, 1, 0x43
  jmp again
.org 510
.word 0xaa55
`;
const MAX_CPUS = 32;
const EMULATED = { accelerator: 'tcg', cpus: 1 };

function hotplugTests() {
  let cwd: string;
  let qemu: ReturnType<typeof spawn>;
  let qmp: Qmp;
  const cpuCount = async () => (await qmp.call('query-cpus-fast')).length;
  const cachedMiB = async () =>
    Number(/gen code size +(\d+)/.exec((await qmp.call('x-query-jit'))['human-readable-text'])[1]) / 2 ** 20;

  beforeEach(async () => {
    cwd = mkdtempSync(join(tmpdir(), 'drvs-hotplug-'));
    const assemble = 'as --32 -o disk.o; ld -m elf_i386 -Ttext 0 -e 0 --oformat binary -o disk disk.o';
    execFileSync('sh', ['-ec', assemble], { cwd, input: FILLS_THE_CACHE });
    const options = `-S -nodefaults -display none -qmp stdio -drive file=disk,format=raw -accel tcg,tb-size=${CODE_CACHE_MIB} -smp 1,maxcpus=${MAX_CPUS}`;
    const args = ['--pdeathsig', 'KILL', ...(await qemuCommand()), ...options.split(' ')];
    qemu = spawn('setpriv', args, { cwd, stdio: ['pipe', 'pipe', 'inherit'] });
    qmp = new Qmp(Duplex.from({ readable: qemu.stdout, writable: qemu.stdin }).on('error', () => {}));
  });
  afterEach(() => {
    qemu.kill('SIGKILL');
    rmSync(cwd, { recursive: true });
  });

  test('gets the CPUs that it has room for, and stays paused if it was', async () => {
    await addCpus(qmp, EMULATED, 7);
    expect([await cpuCount(), await qmp.status()]).toEqual([8, 'prelaunch']);
  });

  test('gets fewer once its code cache is in use, and runs on', async () => {
    await qmp.call('cont');
    await poll(async () => (await cachedMiB()) > 8, { timeoutMs: 100_000, intervalMs: 10 });
    await addCpus(qmp, EMULATED, MAX_CPUS - 1);
    expect(await cpuCount()).toBeLessThan(MAX_CPUS);
    expect(await qmp.status()).toBe('running');
  });
}

describeWith('qemu')('An emulated guest', () => describeAsRoot('that grows', hotplugTests));
