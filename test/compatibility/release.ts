import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ROOT } from '../support/stack.js';

export const RELEASE = 'de21ccb';
export const RELEASE_BUILD_TIMEOUT_MS = 15 * 60_000;

/** The folder of the released version, built from the repository's history on first use. */
export async function releaseCheckout(): Promise<string> {
  const folder = join(ROOT, '.cache/releases', RELEASE);
  await promisify(execFile)(join(import.meta.dirname, 'build-release.sh'), [RELEASE, folder], { cwd: ROOT });
  return folder;
}
