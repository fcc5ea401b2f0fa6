/** Compiles `drvs-init` (libs/dvos/native) when a node first needs it. The same sources and compiler give the same bytes. */
import { createHash } from 'node:crypto';
import { chmod, mkdir, readdir, readFile, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { DrvsError } from '@drvs/contracts';
import { installOnce, programsFolder, reasonOf } from '@drvs/drvmm-core/host';
import { execute, program } from './programs.js';

const SOURCES = fileURLToPath(new URL('../../../../libs/dvos/native', import.meta.url));
const FLAGS = ['-std=gnu11', '-Os', '-Wall', '-Wextra', '-static', '-s', '-Wl,--gc-sections,--build-id'];
const GUEST_COMMANDS = ['on', 'on-ssh', 'nodes', 'tasks'];
const COMPILE_TIMEOUT_MS = 300_000;

/** @returns the folder that tasks see as `/.drvs/bin`. A folder never changes, because running tasks use it. */
export async function initProgramFolder(): Promise<string> {
  const names = (await readdir(SOURCES)).filter((name) => /\.[ch]$/.test(name)).sort();
  const hash = createHash('sha256').update(JSON.stringify([FLAGS, GUEST_COMMANDS, names, process.arch]));
  for (const name of names) hash.update(await readFile(join(SOURCES, name)));
  const folder = join(programsFolder(), `drvs-init-${hash.digest('hex').slice(0, 16)}`);
  const files = names.filter((name) => name.endsWith('.c')).map((name) => join(SOURCES, name));
  await installOnce(folder, () => compile(files, folder));
  return folder;
}

async function compile(files: string[], folder: string): Promise<void> {
  const compiler = await program('cc');
  const target = join(folder, 'drvs-init');
  await mkdir(folder);
  try {
    await execute(compiler, [...FLAGS, '-o', target, ...files], { timeoutMs: COMPILE_TIMEOUT_MS });
  } catch (error) {
    throw new DrvsError('StateConflict', `this node cannot compile drvs-init: ${reasonOf(error)}`, {
      hint: 'Install a C compiler with the static C library (on Debian: gcc and libc6-dev), then try again.',
      cause: error,
    });
  }
  await chmod(target, 0o755);
  for (const name of GUEST_COMMANDS) await symlink('drvs-init', join(folder, name));
}
