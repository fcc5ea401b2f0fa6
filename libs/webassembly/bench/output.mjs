// A C program prints 20,000 lines into a pipe through `drvs run`: away from the primary against on it.
import { equal } from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { Report } from '../../../test/bench/support/report.mjs';
import { startStack } from '../../../test/bench/support/stack.mjs';

const LINES = 20_000;
const ROUNDS = 3;
const compiler = ['clang-14', 'clang-16', 'clang-19', 'clang'].find(
  (name) => spawnSync(name, ['--version']).status === 0,
);
if (compiler === undefined) throw new Error('This benchmark needs clang and wasi-libc.');
const report = new Report();
const stack = await startStack(2);

async function seconds(node, ...options) {
  const begun = performance.now();
  const output = await stack.drvs('run', 'lab', '--node', node, ...options, 'lines.wasm', String(LINES));
  equal(output.split('\n').length, LINES + 1);
  return (performance.now() - begun) / 1000;
}

try {
  const source = join(import.meta.dirname, '../../../test/e2e/programs/lines.c');
  execFileSync(compiler, ['--target=wasm32-wasi', '-O2', '-o', 'lines.wasm', source], {
    cwd: stack.folder,
  });
  await stack.rest('POST', '/tenants', { name: 'bench' });
  await stack.drvs(
    ...'drvm create lab --tenant bench --cpu 1 --memory 512Mi --disk 2Gi --nodes node1,node2'.split(' '),
  );
  for (const node of ['node1', 'node2']) await seconds(node);
  const ours = [];
  const peers = [];
  for (let round = 0; round < ROUNDS; round++) {
    ours.push(await seconds('node2'));
    peers.push(await seconds('node1'));
  }
  report.add({
    name: '20,000 lines away from the primary',
    unit: 's',
    ours,
    peer: 'on it',
    peers,
    wanted: { most: 2 },
  });
  report.add({ name: 'the same with --tty', unit: 's', ours: [await seconds('node2', '--tty')] });
} finally {
  await stack.stop();
}
report.end();
