/** Compiles the programs of libs/dvos/native when a node first needs them, unless its package has them. The same sources and compiler give the same bytes. */
import { createHash } from 'node:crypto';
import { chmod, cp, mkdir, readdir, readFile, symlink } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { DrvsError, msg } from '@drvs/contracts';
import { installOnce, programsFolder, reasonOf } from '@drvs/drvmm-core/host';
import { packagedCopyOf } from '../../host/program-generations.js';
import { execute, program } from '../../host/programs.js';

export const SOURCES = fileURLToPath(new URL('../../../native', import.meta.url));
const FLAGS = ['-std=gnu11', '-Os', '-Wall', '-Wextra', '-s', '-Wl,--gc-sections,--build-id'];
const GUEST_COMMANDS = [
  'on',
  'on-ssh',
  'nodes',
  'tasks',
  'drvs-activate',
  'drvs-job',
  'drvs-login',
  'drvs-terminal',
  'drvs-shell',
  'drvs-tunnel',
];
/** In a folder of their own, which comes early in the PATH: the image may have programs of these names. */
const OVERRIDES = [
  'sbatch',
  'srun',
  'salloc',
  'squeue',
  'scancel',
  'sacct',
  'sinfo',
  'scontrol',
  'scrontab',
  'df',
  'sacctmgr',
  'seff',
  'sprio',
  'ssh',
  'sshare',
  'sstat',
  'apptainer',
  'singularity',
  'run-singularity',
];
/** In the PATH only where GPUs are kept for jobs, since programs take these names as a sign of a GPU. */
const GPU_TOOLS = ['nvidia-smi', 'rocm-smi', 'amd-smi'];
const IDENTITY_SOURCES = join(SOURCES, 'identity');
/** The library must need no other one, load under old loaders, and pass calls on with tail calls. */
const IDENTITY_FLAGS = [
  ...['-O2', '-shared', '-fPIC', '-fvisibility=hidden', '-fno-omit-frame-pointer'],
  ...['-nostdlib', '-ffreestanding', '-fno-stack-protector'],
  // For native/identity/entries.h.
  ...(process.arch === 'x64' ? ['-mgeneral-regs-only'] : []),
  '-Wl,-z,defs,-z,noseparate-code,-z,norelro,-Bsymbolic,--hash-style=both',
];
const COMPILE_TIMEOUT_MS = 300_000;

/** @returns the folder that tasks see as `/.drvs/bin`. A folder never changes, because running tasks use it. */
export function initProgramFolder(): Promise<string> {
  return build('drvs-init', SOURCES, async (folder, files) => {
    const preload = join(SOURCES, 'df-preload.c');
    await compile(join(folder, 'drvs-init'), ['-static', ...files.filter((file) => file !== preload)]);
    await compile(join(folder, 'df-preload.so'), ['-shared', '-fPIC', '-nostdlib', preload]);
    const identity = [...IDENTITY_FLAGS, ...(await sourcesIn(IDENTITY_SOURCES)).filter(isUnit)];
    await compile(join(folder, 'identity.so'), [
      ...identity,
      `-Wl,--version-script=${IDENTITY_SOURCES}/versions.ld`,
    ]);
    await compile(join(folder, 'identity-musl.so'), [...identity, '-DFOR_MUSL']);
    for (const name of GUEST_COMMANDS) await symlink('drvs-init', join(folder, name));
    for (const [subfolder, names] of Object.entries({ slurm: OVERRIDES, gpu: GPU_TOOLS })) {
      await mkdir(join(folder, subfolder));
      await chmod(join(folder, subfolder), 0o755);
      for (const name of names) await symlink('../drvs-init', join(folder, subfolder, name));
    }
  });
}

/** @returns the folder with the programs and libraries of native/host */
export function hostProgramFolder(): Promise<string> {
  const source = (name: string): string => join(SOURCES, 'host', name);
  const waits = ['identity-table.c', 'injection.c', 'remote-call.c', 'stopped-task.c', 'waits.c'];
  return build('drvs-host', source(''), async (folder) => {
    await compile(join(folder, 'drvs-locked'), ['-static', source('locked.c')]);
    await compile(join(folder, 'drvs-revalidate'), ['-static', source('revalidate.c')]);
    await compile(join(folder, 'drvs-inodes'), ['-static', source('inodes.c')]);
    await compile(join(folder, 'drvs-copy-pages'), ['-static', '-O3', source('copy-pages.c')]);
    await compile(join(folder, 'drvs-mount-pages'), [source('mount-pages.c')]);
    await compile(join(folder, 'drvs-read-as'), ['-static', '-Werror', source('read-as.c')]);
    await compile(join(folder, 'drvs-enter-container'), [
      '-static',
      ...['enter-container.c', 'container-entry.c', 'identity-table.c'].map(source),
    ]);
    await compile(join(folder, 'drvs-file-calls'), ['-static', source('file-calls.c')]);
    await compile(join(folder, 'drvs-project-folders'), ['-static', source('project-folders.c')]);
    await compile(join(folder, 'drvs-backup-probe'), ['-static', source('backup-probe.c')]);
    // CRIU loads every `.so` in this folder as a plugin.
    await compile(join(folder, 'criu-preload'), [
      '-shared',
      '-fPIC',
      ...[
        'criu-boot-clock.c',
        'criu-containers.c',
        'criu-directories.c',
        'criu-preload.c',
        'criu-process-tree.c',
        'criu-ptrace.c',
        'criu-stream.c',
        'criu-terminals.c',
        ...waits,
      ].map(source),
      '-ldl',
    ]);
    await compile(join(folder, 'drvs-thaw'), ['-static', ...['thaw.c', ...waits].map(source)]);
    await compile(join(folder, 'drvs-plugin.so'), [
      '-shared',
      '-fPIC',
      // CRIU exports its own functions, which would take the place of ours with the same names.
      '-fvisibility=hidden',
      ...['criu-plugin.c', 'clock-patches.c', 'kernel-facts.c', 'restore-hold.c'].map(source),
      ...['identity.c', 'identity-files.c', 'identity-libraries.c'].map(source),
      ...['identity-times.c', 'terminals.c', ...waits].map(source),
    ]);
  });
}

/** @returns the folder with the library of native/sftp */
export function sftpPreloadFolder(): Promise<string> {
  return build('drvs-sftp', join(SOURCES, 'sftp'), (folder, files) =>
    compile(join(folder, 'preload.so'), ['-shared', '-fPIC', ...files]),
  );
}

/** @returns the path of the program of native/router */
export async function routerProgram(): Promise<string> {
  const name = 'drvs-router';
  const make = (folder: string, files: string[]): Promise<void> =>
    compile(join(folder, name), ['-static', ...files]);
  return join(await build(name, join(SOURCES, 'router'), make), name);
}

const isUnit = (path: string): boolean => path.endsWith('.c');

async function sourcesIn(folder: string): Promise<string[]> {
  const names = (await readdir(folder)).filter((each) => /\.(c|h|ld)$/.test(each));
  return names.sort().map((name) => join(folder, name));
}

/** The folder is named after the sources, and is made once. Several programs use those of the identity library too. */
async function build(
  name: string,
  sources: string,
  make: (folder: string, files: string[]) => Promise<void>,
): Promise<string> {
  const own = await sourcesIn(sources);
  const names = own.map((path) => basename(path));
  const hash = createHash('sha256').update(
    JSON.stringify([FLAGS, IDENTITY_FLAGS, GUEST_COMMANDS, OVERRIDES, GPU_TOOLS, names, process.arch]),
  );
  for (const path of [...own, ...(await sourcesIn(IDENTITY_SOURCES))]) hash.update(await readFile(path));
  const folder = join(programsFolder(), `${name}-${hash.digest('hex').slice(0, 16)}`);
  await installOnce(folder, async () => {
    // A copy, because running tasks use the folder after an upgrade has removed the package's.
    const packaged = packagedCopyOf(folder);
    const filter = (path: string): boolean => basename(path) !== '.complete';
    if (packaged) return cp(packaged, folder, { recursive: true, verbatimSymlinks: true, filter });
    await mkdir(folder);
    await make(folder, own.filter(isUnit));
  });
  return folder;
}

async function compile(target: string, args: string[]): Promise<void> {
  const compiler = await program('cc');
  try {
    await execute(compiler, [...FLAGS, '-o', target, ...args], { timeoutMs: COMPILE_TIMEOUT_MS });
  } catch (error) {
    throw new DrvsError(
      'StateConflict',
      msg`this node cannot compile ${basename(target)}: ${reasonOf(error)}`,
      {
        hint: 'Install a C compiler with the static C library (on Debian: gcc and libc6-dev), then try again.',
        cause: error,
      },
    );
  }
  await chmod(target, 0o755);
}
