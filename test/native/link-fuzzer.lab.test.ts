import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect } from '@jest/globals';
import { testWith } from '../support/requirements.js';
import { compile, NATIVE, SANITIZERS } from './compile.js';

const RUNS = process.env.FUZZ_RUNS ?? 500_000;
const PARTS = ['buffer', 'caller', 'channels', 'command', 'execute', 'init', 'loop', 'streams', 'system'];
const folder = mkdtempSync(join(tmpdir(), 'drvs-fuzzer-'));
afterAll(() => rmSync(folder, { recursive: true }));

const words = (...values: number[]) => Buffer.from(new Uint32Array(values).buffer).swap32();
const frame = (type: number, argument: number, ...parts: Buffer[]) =>
  Buffer.concat([words((type << 24) | Buffer.concat(parts).length, argument), ...parts]);
/** WELCOME, START, RESIZE, OPEN, DATA, CREDIT and ACK of libs/dvos/native/protocol.h. */
const SESSION = Buffer.concat([
  frame(2, 1, words(0)),
  frame(16, 0, words(8, 24, 80, 0, 1, 1), Buffer.from('\0\0/home\0sh\0A=b\0')),
  frame(18, 0, words(24, 80)),
  frame(32, 3, words(80), Buffer.from('127.0.0.1\0')),
  frame(34, 3, Buffer.from('data')),
  frame(35, 3, words(4)),
  frame(3, 1),
]);

testWith('libfuzzer')(
  "no input on init's link causes a memory error or undefined behaviour",
  () => {
    compile('clang', [
      ...[...SANITIZERS, '-fsanitize=fuzzer', '-I', NATIVE, '-o', join(folder, 'fuzzer')],
      '-Wl,--wrap=init_receive,--wrap=command_start,--wrap=tcp_connect',
      join(import.meta.dirname, 'link-fuzzer.c'),
      ...PARTS.map((name) => join(NATIVE, `${name}.c`)),
    ]);
    mkdirSync(join(folder, 'corpus'));
    writeFileSync(join(folder, 'corpus/session'), SESSION);
    const options = [`-runs=${RUNS}`, `-seed=${process.env.PROPERTY_SEED ?? 1}`, '-max_len=512'];
    const { status, stderr } = spawnSync(join(folder, 'fuzzer'), [...options, 'corpus'], {
      cwd: folder,
      encoding: 'utf8',
    });
    expect({ status, report: stderr.replace(/^(#\d+\t|INFO:|\tNEW_FUNC|").*\n/gm, '') }).toEqual({
      status: 0,
      report: expect.stringContaining(`Done ${RUNS} runs`),
    });
  },
  600_000,
);
