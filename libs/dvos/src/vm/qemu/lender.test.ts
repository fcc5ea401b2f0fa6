import { execFileSync, spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { LENDER_OVERHEAD_MIB } from '@drvs/contracts';
import { poll } from '@drvs/drvmm-core/async';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { describeAsRoot, describeWith } from '../../../../../test/support/requirements.js';
import { program } from '../../host/programs.js';
import { lenderCommand } from './command-line.js';

jest.setTimeout(180_000);

const URL = 'nbd+unix:///memory?socket=lender.main';
const SIZE_MIB = 64;

function lenderTests() {
  let cwd: string;
  let lender: ReturnType<typeof spawn>;
  const qemuImg = async (line) => execFileSync(await program('qemu-img'), line.split(' '), { cwd });
  const peakMiB = () =>
    Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${lender.pid}/status`, 'utf8'))[1]) / 1_024;
  const storedMiB = () => statSync(join(cwd, 'memory')).blocks / 2_048;

  beforeAll(async () => {
    cwd = mkdtempSync(join(tmpdir(), 'drvs-lender-'));
    const [file, ...args] = lenderCommand({ name: 'lender', index: 0 }, SIZE_MIB).map((word) =>
      word.replace(/\/(tmp|sockets)\//g, `${cwd}/`),
    );
    const PATH = `${dirname(await program('qemu-storage-daemon'))}:${process.env.PATH}`;
    lender = spawn(file, args, { env: { PATH }, stdio: 'inherit', detached: true });
    await poll(() => existsSync(join(cwd, 'lender.main')), { timeoutMs: 60_000, intervalMs: 20 });
  });
  afterAll(() => {
    process.kill(-lender.pid, 'SIGKILL');
    rmSync(cwd, { recursive: true });
  });

  test('stays well within its overhead under many large writes and reads', async () => {
    const before = peakMiB();
    for (const mode of ['-w --pattern 7', '-q'])
      await qemuImg(`bench ${mode} -f raw -c 32 -d 32 -s 4M ${URL}`);
    await qemuImg(`convert -f raw -O raw ${URL} saved`);
    expect(readFileSync(join(cwd, 'saved')).equals(Buffer.alloc(SIZE_MIB * 2 ** 20, 7))).toBe(true);
    expect(peakMiB() - before).toBeLessThan(LENDER_OVERHEAD_MIB * 0.6);
  });

  test('frees the pages that are zeroed', async () => {
    await qemuImg(`bench -w --pattern 7 -f raw -c 4 -s 1M ${URL}`);
    expect(storedMiB()).toBeGreaterThanOrEqual(4);
    await qemuImg(`create -f qcow2 empty ${SIZE_MIB}M`);
    await qemuImg(`convert -n -O raw empty ${URL}`);
    expect(storedMiB()).toBeLessThan(1);
  });
}

describeWith('qemu')('A lender', () => describeAsRoot('outside its jail', lenderTests));
