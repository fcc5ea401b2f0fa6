// The last result of each file of the lab. The record is committed, so that a run can be continued on another machine.
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { folderOf } from './lab.mjs';

/**
 * @typedef {{ result: 'passed' | 'failed' | 'skipped', commit: string, seconds: number, date: string }} Entry
 * @typedef {{ state: Entry['result'] | 'missing' | 'stale', reason?: string }} Status
 */

const RECORD = 'test/runner/lab-results.tsv';
const HEADER = 'file\tresult\tcommit\tseconds\tdate';
/** Follows the commit if the code had uncommitted changes. */
const MODIFIED = '+';

const isManual = (path) => path.startsWith('docs/') || path.endsWith('.md');
/** No other test reads these. */
const isSelfContained = (path) =>
  [RECORD, 'test/runner/durations.json'].includes(path) ||
  /^test\/bench\/(?!support\/)/.test(path) ||
  /\.test\.tsx?$/.test(path);

export class LabRecord {
  #root;
  /** @type {Map<string, string[] | null>} by commit */
  #changes = new Map();

  /** @param {string} root a git checkout */
  constructor(root) {
    this.#root = root;
  }

  /** @returns {Map<string, Entry>} by file */
  entries() {
    const path = join(this.#root, RECORD);
    const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(1).filter(Boolean) : [];
    return new Map(
      lines
        .map((line) => line.split('\t'))
        .map(([file, result, commit, seconds, date]) => [
          file,
          { result, commit, seconds: Number(seconds), date },
        ]),
    );
  }

  /** @type {(file: string, entry: Omit<Entry, 'date'>) => void} */
  add(file, entry) {
    const entries = this.entries().set(file, { ...entry, date: new Date().toISOString().slice(0, 10) });
    const lines = [...entries]
      .filter(([name]) => existsSync(join(this.#root, name)))
      .map(([name, { result, commit, seconds, date }]) =>
        [name, result, commit, Math.round(seconds), date].join('\t'),
      );
    const path = join(this.#root, RECORD);
    writeFileSync(`${path}.part`, `${[HEADER, ...lines.sort()].join('\n')}\n`);
    renameSync(`${path}.part`, path);
  }

  /** @type {(file: string) => string} the commit to record for a run of this file that starts now */
  commitFor(file) {
    const commit = this.#git('rev-parse', '--short=8', 'HEAD').trim();
    return this.#changesFor(file, commit)?.length === 0 ? commit : `${commit}${MODIFIED}`;
  }

  /**
   * @param {string} file
   * @param {string} [since] a result from this commit or a later one stays current until the test file or its folder changes
   * @returns {Status}
   */
  statusOf(file, since) {
    const entry = this.entries().get(file);
    if (entry === undefined) return { state: 'missing' };
    if (entry.result !== 'passed') return { state: entry.result };
    const stale = (reason) => ({ state: /** @type {const} */ ('stale'), reason });
    if (entry.commit.endsWith(MODIFIED)) return stale('it ran with uncommitted changes');
    const changes = this.#changesFor(file, entry.commit);
    if (changes === null) return stale(`this checkout lacks ${entry.commit}`);
    if (changes.some((path) => path === file || path.startsWith(folderOf(file))))
      return stale('it has changed');
    if (since !== undefined)
      return this.#succeeds('merge-base', '--is-ancestor', since, entry.commit)
        ? { state: 'passed' }
        : stale(`it ran before ${since}`);
    if (changes.length === 0) return { state: 'passed' };
    return stale(changes.length === 1 ? `${changes[0]} has changed` : `${changes.length} files have changed`);
  }

  /** @type {(commit: string) => boolean} */
  hasCommit(commit) {
    return this.#succeeds('rev-parse', '--verify', '--quiet', '--end-of-options', `${commit}^{commit}`);
  }

  /** The files that differ from a commit and can affect a test, or null if the commit is unknown. */
  #changesFor(file, commit) {
    if (!this.#changes.has(commit))
      this.#changes.set(commit, this.hasCommit(commit) ? this.#differences(commit) : null);
    const readsManual = readFileSync(join(this.#root, file), 'utf8').includes('docs/');
    const affects = (path) => path === file || (isManual(path) ? readsManual : !isSelfContained(path));
    return this.#changes.get(commit)?.filter(affects) ?? null;
  }

  #differences(commit) {
    const tracked = this.#git('diff', '--name-only', '-z', commit, '--');
    const untracked = this.#git('ls-files', '--others', '--exclude-standard', '-z');
    return `${tracked}${untracked}`.split('\0').filter(Boolean);
  }

  #git(...args) {
    return execFileSync('git', args, { cwd: this.#root, encoding: 'utf8', maxBuffer: 64 << 20 });
  }

  #succeeds(...args) {
    return spawnSync('git', args, { cwd: this.#root }).status === 0;
  }
}
