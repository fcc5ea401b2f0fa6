import { spawnSync } from 'node:child_process';

/** Ends the benchmark unless these programs are in the PATH. @param packages by program, what installs it */
export function requirePrograms(packages) {
  const missing = Object.keys(packages).filter(
    (name) => spawnSync('sh', ['-c', 'command -v "$0"', name]).status !== 0,
  );
  if (missing.length === 0) return;
  const wanted = new Set(missing.map((name) => packages[name]));
  console.error(`This benchmark needs ${missing.join(', ')}. Install ${[...wanted].join(', ')}.`);
  process.exit(2);
}
