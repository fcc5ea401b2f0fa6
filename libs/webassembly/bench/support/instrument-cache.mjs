// Instruments programs for container.mjs. The system's commands take a second of CPU, in every DRVM: the result is kept on disk.
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';

const LOADER = new URL('./', import.meta.resolve('@drvs/webassembly/loader'));
const CACHE = new URL('../../../../.cache/test-instrumented/', import.meta.url);

/** The key covers the built loader, so that a change to it counts before its version is raised. */
function keyOf(sha256) {
  const hash = createHash('sha256').update(sha256);
  for (const name of readdirSync(LOADER).sort())
    if (name.endsWith('.js')) hash.update(readFileSync(new URL(name, LOADER)));
  return hash.digest('hex');
}

export async function instrumentOnce(sha256, program) {
  const kept = new URL(keyOf(sha256), CACHE);
  if (existsSync(kept)) return readFileSync(kept);
  const { module } = (await import('@drvs/webassembly/loader')).instrument(program);
  const half = new URL(`${kept}.${process.pid}`);
  mkdirSync(CACHE, { recursive: true });
  writeFileSync(half, module);
  renameSync(half, kept);
  return module;
}
