import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { RELEASES } from '../../scripts/releases.mjs';
import { ROOT } from '../support/stack.js';

export const VERSIONS: string[] = RELEASES.map(({ version }) => version);
/** It passed the tests of interfaces against the release before it, so its promises include that one's. */
export const LATEST_RELEASE = VERSIONS.at(-1);
/** Whether the tests build a release and write its files in `recorded`. */
export const IS_RECORDING = Boolean(process.env.RECORD_RELEASE);
export const recordedFile = (name: string) => join(import.meta.dirname, 'recorded', name);
export const INTERFACES = recordedFile(`interfaces-${LATEST_RELEASE}.json`);
export const recordedInterfaces = () => JSON.parse(readFileSync(INTERFACES, 'utf8'));
export const RELEASE_BUILD_TIMEOUT_MS = 15 * 60_000;

/** The folder of a released version, built from the repository's history on first use. */
export async function releaseCheckout(version: string): Promise<string> {
  const { commit } = RELEASES.find((release) => release.version === version);
  const folder = join(ROOT, '.cache/releases', commit);
  await promisify(execFile)(join(import.meta.dirname, 'build-release.sh'), [commit], { cwd: ROOT });
  return realpath(folder);
}
