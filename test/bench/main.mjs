// Runs the benchmarks, one after another (they would take each other's time), and prints each figure as a ratio to a peer
// that ran in turn with ours. `npm run bench` all, `npm run bench -- migration ipc` some, `-- --list` their names.
// `ipc/local,remote` runs parts of one that has parts; flags such as --json are handed on.
// `-- --write [NAME…]` puts the figures into the manual (support/publish.mjs).
// `-- --against COMMIT [PATH…]` instead compares the main paths (support/main-paths.mjs) with that commit.
import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { publish, publishedBenchmarks } from './support/publish.mjs';

const folder = dirname(fileURLToPath(import.meta.url));
const entryOf = (entry) => {
  if (entry.isDirectory())
    return readdirSync(join(entry.parentPath, entry.name)).includes('main.mjs') ? 'main.mjs' : null;
  return entry.name.endsWith('.mjs') && entry.name !== 'main.mjs' ? '' : null;
};
const known = new Map(
  [folder, join(folder, '../../libs/webassembly/bench')]
    .flatMap((path) => readdirSync(path, { withFileTypes: true }))
    .filter((entry) => entryOf(entry) !== null)
    .map((entry) => [entry.name.replace(/\.mjs$/, ''), join(entry.parentPath, entry.name, entryOf(entry))]),
);

const words = process.argv.slice(2);
const flags = words.filter((word) => word.startsWith('--'));
const wanted = words.filter((word) => !flags.includes(word)).map((word) => word.split(/[/,]/));
const against = words.findIndex((word) => /^--against(=|$)/.test(word));
if (against >= 0) {
  /** A smaller ratio is within the noise of a shared machine. */
  const SLOWDOWN = 1.25;
  const commit = words[against].split('=')[1] ?? words.splice(against + 1, 1)[0] ?? '';
  const paths = words.filter((word) => !flags.includes(word)).flatMap((word) => word.split(','));
  const { compareWith } = await import('./support/comparison.mjs');
  const { missed, failed } = await compareWith(commit, paths, SLOWDOWN);
  for (const { name, ratio } of missed) console.error(`SLOWER than ${commit}: ${name}, ${ratio.toFixed(2)}×`);
  for (const name of failed) console.error(`FAILED: ${name}`);
  process.exit(missed.length + failed.length === 0 ? 0 : 1);
}
if (flags.includes('--list')) {
  console.log([...known.keys()].join('\n'));
  process.exit(0);
}
const unknown = wanted.map(([name]) => name).filter((name) => !known.has(name));
if (unknown.length > 0) {
  console.error(`There is no benchmark ${unknown.join(', ')}. There are: ${[...known.keys()].join(', ')}.`);
  process.exit(2);
}
const isWriting = flags.includes('--write');
if (isWriting && (flags.length > 1 || wanted.some((parts) => parts.length > 1))) {
  console.error('--write takes whole benchmarks, and no other flag.');
  process.exit(2);
}
const all = [...(isWriting ? publishedBenchmarks() : known.keys())].map((name) => [name]);
let failed = 0;
for (const [name, ...parts] of wanted.length > 0 ? wanted : all) {
  console.error(`\n${name}`);
  const args = [known.get(name), ...parts, ...(isWriting ? [] : flags)];
  const run = (env = {}) =>
    spawnSync(process.execPath, args, { stdio: 'inherit', env: { ...process.env, ...env } }).status === 0;
  if (isWriting)
    await publish(name, run).catch(({ message }) => {
      console.error(`${name} is not written: ${message}`);
      failed++;
    });
  else if (!run()) failed++;
}
process.exit(failed === 0 ? 0 : 1);
