// Types, lint and format, import directions, dead code: what CI asks of every change, in parallel.
// `node scripts/check.mjs --list` names the checks; a name as argument runs only that one.
import { execFileSync, spawn } from 'node:child_process';
import { join } from 'node:path';

const root = join(import.meta.dirname, '..');
const bin = (name) => join(root, 'node_modules/.bin', name);
/** The native compiler checks in a quarter of the time; what reads types as a library still needs TypeScript 6. */
const tsc = join(root, 'node_modules/typescript-native/bin/tsc');

const checks = {
  types: [process.execPath, tsc, '-p', 'tsconfig.json'],
  'types of the portal': [process.execPath, tsc, '-p', 'apps/portal/tsconfig.json', '--noEmit'],
  'lint and format': [bin('biome'), 'ci', '--colors=off', '--diagnostic-level=error', '.'],
  'import directions': [bin('depcruise'), '--config', '.dependency-cruiser.mjs', 'apps', 'libs', 'test'],
  // Without the paths of this tsconfig, a test's import of a library resolves to its dist/, and counts as no use.
  'dead code': [bin('knip'), '--no-progress', '--tsConfig', 'tsconfig.json'],
  'promises of the API': [process.execPath, 'scripts/check-api.mjs'],
};

function run([command, ...args]) {
  return new Promise((resolve) => {
    const child = spawn(command, args, { cwd: root, stdio: ['ignore', 'pipe', 'pipe'] });
    let output = '';
    child.stdout.on('data', (chunk) => {
      output += chunk;
    });
    child.stderr.on('data', (chunk) => {
      output += chunk;
    });
    child.on('error', (error) => resolve({ code: 1, output: String(error) }));
    child.on('close', (code) => resolve({ code, output }));
  });
}

if (process.argv[2] === '--list') {
  console.log(Object.keys(checks).join('\n'));
  process.exit(0);
}
// The CLI is type-checked against the current OpenAPI document.
execFileSync(process.execPath, [join(root, 'libs/client/generate.mjs')], { stdio: 'inherit' });
const wanted = Object.entries(checks).filter(([name]) => !process.argv[2] || name === process.argv[2]);
let failed = 0;
await Promise.all(
  wanted.map(async ([name, command]) => {
    const startedAt = Date.now();
    const { code, output } = await run(command);
    const seconds = ((Date.now() - startedAt) / 1000).toFixed(1);
    console.error(`${code === 0 ? 'ok    ' : 'FAILED'} ${name} (${seconds} s)`);
    if (code !== 0) {
      failed++;
      console.error(output);
    }
  }),
);
process.exit(failed === 0 ? 0 : 1);
