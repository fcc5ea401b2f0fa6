// Builds the system's programs (AssemblyScript) to libs/dvos/dist/guest/*.wasm, and for the benchmark the kernels of the
// folder bench/. What belongs to one program alone is in a folder of its name; the commands that are declared there are told
// in NAME.names beside it.
// A program is built again only when it, its folder, the SDK's package, or this script are newer.
import { mkdir, readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

const root = join(import.meta.dirname, '..');
const source = join(root, 'libs/webassembly/src/guest');
const packages = join(root, 'libs/webassembly/sdk/assemblyscript');
/** A released path: users run these files, and containers that outlive an upgrade read them. */
const target = join(root, 'libs/dvos/dist/guest');

const changedAt = async (path) => (await stat(path).catch(() => null))?.mtimeMs ?? 0;

/** Most of the time goes into optimizing, which computing programs need and the large one of all commands hardly does. */
const OPTIMIZE_LEVELS = { userland: '1' };

/** Handlers of signals are told by their places in the table. The stack is for recursion in the shell and in awk. */
const MORE_OPTIONS = { userland: ['--exportTable', '--stackSize', String(160 * 1024)] };

/** The package's configuration makes a WASI program: no JavaScript glue, no `env` imports, everything in memory and globals. */
const OPTIONS = [
  '--path',
  packages,
  '--config',
  join(packages, 'dvos/asconfig.json'),
  '--shrinkLevel',
  '1',
  '--noAssert',
];

/** When the newest file of the folder was changed; 0 when there is none. */
async function folderChangedAt(folder) {
  const files = await readdir(folder, { recursive: true }).catch(() => []);
  return Math.max(0, ...(await Promise.all(files.map((name) => changedAt(join(folder, name))))));
}

/** The commands that a program's folder declares, in order. */
async function commandsIn(folder) {
  const files = (await readdir(folder, { recursive: true }).catch(() => [])).filter((name) =>
    name.endsWith('.ts'),
  );
  const texts = await Promise.all(files.map((name) => readFile(join(folder, name), 'utf8')));
  return texts
    .flatMap((text) => [...text.matchAll(/new Command\("([^"]+)"/g)].map(([, name]) => name))
    .sort();
}

export async function buildGuests({ force = false, folder = '.' } = {}) {
  await mkdir(join(target, folder), { recursive: true });
  const entries = (await readdir(join(source, folder))).filter((name) => name.endsWith('.ts')).sort();
  const sharedAt = Math.max(await folderChangedAt(packages), await changedAt(import.meta.filename));
  const built = [];
  for (const entry of entries) {
    const name = entry.replace(/\.ts$/, '');
    const out = join(target, folder, `${name}.wasm`);
    const own = [
      await changedAt(join(source, folder, entry)),
      await folderChangedAt(join(source, folder, name)),
    ];
    if (!force && (await changedAt(out)) > Math.max(sharedAt, ...own)) continue;
    const { default: asc } = await import('assemblyscript/asc');
    const result = await asc.main([
      join('libs/webassembly/src/guest', folder, entry),
      '--baseDir',
      root,
      '--outFile',
      out,
      '--optimizeLevel',
      OPTIMIZE_LEVELS[name] ?? '3',
      ...OPTIONS,
      ...(MORE_OPTIONS[name] ?? []),
    ]);
    if (result.error) throw new Error(`${entry}: ${result.error.message}\n${result.stderr}`);
    const commands = await commandsIn(join(source, folder, name));
    if (commands.length > 0)
      await writeFile(join(target, folder, `${name}.names`), `${commands.join('\n')}\n`);
    built.push(name);
  }
  return built;
}

if (import.meta.main) {
  const built = await buildGuests({ force: process.argv.includes('--force') });
  console.error(built.length === 0 ? 'guest programs are up to date' : `built ${built.join(', ')}`);
}
