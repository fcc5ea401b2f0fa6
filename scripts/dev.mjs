// Rebuilds the API whenever its sources change, and restarts it in the stack that `./drvs up` runs.
//
//   npm run dev [-- --data DIR]
import { spawnSync } from 'node:child_process';
import { globSync, statSync, watch } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { apps } from './bundle.mjs';

const root = join(import.meta.dirname, '..');
const API = 'apps/api';
/** Changes that follow each other within this time are built together. */
const DEBOUNCE_MS = 200;
const { values: options } = parseArgs({ options: { data: { type: 'string' } } });

/** @returns {number | undefined} when the API's bundle was written */
const builtAtMs = () => statSync(join(root, API, 'dist/main.js'), { throwIfNoEntry: false })?.mtimeMs;

/** @returns {number | null} the pid of the stack's API, or null if it is not running */
function apiPid() {
  const args = ['status', '--json', ...(options.data ? ['--data', options.data] : [])];
  const { stdout } = spawnSync(join(root, 'drvs'), args, { encoding: 'utf8' });
  return JSON.parse(stdout || '{}').parts?.find(({ name }) => name === 'api')?.pid ?? null;
}

/** A build that fails or changes nothing leaves the API running. */
function reload() {
  const before = builtAtMs();
  const build = spawnSync(process.execPath, [join(root, 'scripts/build.mjs'), '--only', API], {
    stdio: 'inherit',
  });
  if (build.status !== 0 || builtAtMs() === before) return;
  const pid = apiPid();
  if (pid === null) {
    console.error(
      'the API is not running: see `./drvs status`, or start the stack with `./drvs up --detach`',
    );
    return;
  }
  // The stack's supervisor starts the API again, from the new bundle.
  process.kill(pid, 'SIGTERM');
  console.error('restarting the API');
}

/**
 * Watches each folder by itself: on Linux, Node's recursive watcher loses a file that an editor or git has replaced.
 * @param {() => void} onChange
 * @returns {import('node:fs').FSWatcher[]}
 */
function watchSources(onChange) {
  const packages = [API, ...apps[API].libraries.map((library) => `libs/${library}`)];
  const patterns = packages.map((name) => `${name}/src/**/`);
  return globSync(patterns, { cwd: root }).map((folder) => watch(join(root, folder), onChange));
}

let watchers = [];
let timer;

/** The watchers are renewed before each build, so that they cover new folders. */
function watchAndReload() {
  for (const watcher of watchers) watcher.close();
  watchers = watchSources(() => {
    clearTimeout(timer);
    timer = setTimeout(watchAndReload, DEBOUNCE_MS);
  });
  reload();
}

console.error('watching the sources of the API; Ctrl-C ends this and leaves the stack running');
watchAndReload();
