import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect } from '@jest/globals';
import { testWith } from '../support/requirements.js';
import { compile, NATIVE, SANITIZERS } from './compile.js';

const RUNS = Number(process.env.FUZZ_RUNS ?? 500_000);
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

/** The reads of mpi-fuzzer.c. */
const reads = (connection: number, ...parts: Buffer[]) =>
  parts.map((part) => Buffer.concat([Buffer.of(connection, part.length), part]));
const pmix = (command: number, ...parts: Buffer[]) => {
  const body = Buffer.concat([words(1), Buffer.of(command), ...parts]);
  return Buffer.concat([words(0, 100, body.length, 0), body]);
};
const size = (value: number) => Buffer.concat([Buffer.of(0, 14), words(value)]);
const NAME = Buffer.concat([words(1, 4), Buffer.from('job\0')]);
/** A greeting, and then JOB_INFO, COMMIT, GET and FENCE of libs/dvos/native/mpi-pmix.c. */
const PMIX_SESSION = Buffer.concat(
  [0, 1, 2].flatMap((rank) => {
    const greeting = Buffer.concat([Buffer.from('native\0'), words(0), Buffer.from('\0job\0'), words(rank)]);
    return reads(
      rank,
      Buffer.concat([words(0xffffffff, 0), words(greeting.length).swap32(), words(0), greeting]),
      pmix(0),
      pmix(2, words(1), Buffer.of(3), words(1), Buffer.of(1), size(4), Buffer.from('data')),
      pmix(4, NAME, words(1, (rank + 1) % 3)),
      pmix(3, words(1), size(1), NAME, words(0xfffffffe)),
    );
  }),
);
const PMI_SESSION = Buffer.concat(
  [0, 1, 2].flatMap((rank) =>
    reads(
      rank,
      Buffer.from(`cmd=initack pmiid=1${rank}\ncmd=init pmi_version=1\ncmd=put key=a value=b\n`),
      Buffer.from('cmd=barrier_in\ncmd=get key=PMI_process_mapping\n'),
      Buffer.from(rank === 2 ? 'cmd=abort exitcode=3\n' : 'cmd=get_maxes\n'),
    ),
  ),
);

function expectNoFinding(name: string, parts: string, seeds: Buffer[], ...flags: string[]) {
  compile('clang', [
    ...[...SANITIZERS, '-fsanitize=fuzzer', '-I', NATIVE, '-o', join(folder, name), ...flags],
    join(import.meta.dirname, `${name}-fuzzer.c`),
    ...(parts.match(/\S+/g) ?? []).map((part) => join(NATIVE, `${part}.c`)),
  ]);
  const corpus = join(folder, `${name}-corpus`);
  mkdirSync(corpus);
  for (const [index, seed] of seeds.entries()) writeFileSync(join(corpus, `${index}`), seed);
  // Each terminal takes 768 KiB, which is slow under a sanitizer.
  const runs = name === 'terminals' ? Math.ceil(RUNS / 10) : RUNS;
  const options = [`-runs=${runs}`, `-seed=${process.env.PROPERTY_SEED ?? 1}`, '-max_len=1024'];
  const { status, stderr } = spawnSync(join(folder, name), [...options, corpus], {
    cwd: folder,
    encoding: 'utf8',
  });
  expect({ status, report: stderr.replace(/^(#\d+\t|INFO:|\tNEW_FUNC|").*\n/gm, '') }).toEqual({
    status: 0,
    report: expect.stringContaining(`Done ${runs} runs`),
  });
}

testWith('libfuzzer')(
  "no input on init's link causes a memory error or undefined behaviour",
  () =>
    expectNoFinding(
      'link',
      'buffer caller channels command execute init loop step-memory streams system',
      [SESSION],
      '-Wl,--wrap=init_receive,--wrap=command_start,--wrap=tcp_connect',
    ),
  600_000,
);

testWith('libfuzzer')(
  "no request to srun's MPI server causes a memory error or undefined behaviour",
  () => expectNoFinding('mpi', 'buffer loop mpi-pmi mpi-pmix system', [PMIX_SESSION, PMI_SESSION]),
  600_000,
);

/** An entry of terminals.img with one character of input and two of output. */
const TERMINAL = Buffer.concat([Buffer.from(new Uint32Array([0, 0, 1, 2]).buffer), Buffer.from('a\0ok')]);

testWith('libfuzzer').each([
  ['inodes', '', '\x032 d ./a\x003 f ./a/b\x004 l ./c\x00a/b\x00'],
  ['file-calls', '', 'user.a%20b%0'],
  ['terminals', 'host/stopped-task host/remote-call host/waits host/injection host/identity-table', TERMINAL],
  ['proc-stat', 'identity/loader identity/table', '7 (a) b) S 1 7 7 0 -1 0 0 0 0 0 1 2 3 4 20 0 1 0 5 6'],
])(
  'no input of the parser in %s.c causes a memory error or undefined behaviour',
  (name, parts, seed) => expectNoFinding(name, parts, [Buffer.from(seed)]),
  600_000,
);
