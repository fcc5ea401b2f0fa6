import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { isInstalled } from './installed-programs.js';

const run = promisify(execFile);
const COMPILERS = ['clang-14', 'clang-16', 'clang-19', 'clang'];

async function findCompiler(): Promise<string | null> {
  for (const name of COMPILERS) {
    if (
      await run(name, ['--version']).then(
        () => true,
        () => false,
      )
    ) {
      return name;
    }
  }
  return null;
}

/** The C compiler that makes WASI modules here, or null: DRVS itself needs none. */
export async function cCompiler(): Promise<string | null> {
  return isInstalled('clang') ? findCompiler() : null;
}

/** Compiles as its author would, with no option of ours. */
export async function compileC(compiler: string, source: string, target: string): Promise<void> {
  await run(compiler, ['--target=wasm32-wasi', '-O2', '-o', target, source]);
}

/** The module that the compiler makes of these options and sources. */
export async function moduleOfC(compiler: string, args: string[]): Promise<Buffer> {
  const folder = await mkdtemp(join(tmpdir(), 'drvs-c-'));
  try {
    await run(compiler, ['--target=wasm32-wasi', '-o', 'program.wasm', ...args], { cwd: folder });
    return await readFile(join(folder, 'program.wasm'));
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}
