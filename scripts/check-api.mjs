// Compares apps/api/openapi.json and apps/api/schema.graphql with those of the latest release, from git. Any break fails.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildSchema, findBreakingChanges } from 'graphql';
import { breakingChanges } from '../apps/api/src/server/openapi/breaking-changes.ts';
import { RELEASES } from './releases.mjs';

const root = join(import.meta.dirname, '..');

/** @param {(path: string) => string} read */
const apiOf = (read) => ({
  rest: JSON.parse(read('apps/api/openapi.json')),
  graphql: buildSchema(read('apps/api/schema.graphql')),
});

/** @type {(commit: string, path: string) => string} */
function readAt(commit, path) {
  try {
    const options = { cwd: root, encoding: 'utf8', maxBuffer: Infinity };
    return execFileSync('git', ['show', `${commit}:${path}`], options);
  } catch {
    console.error(`error: cannot read ${path} of the release at ${commit}`);
    console.error('hint:  This check needs a full clone: git fetch --unshallow');
    process.exit(1);
  }
}

const current = apiOf((path) => readFileSync(join(root, path), 'utf8'));
// It passed this check against the release before it.
const { version, commit } = RELEASES.at(-1);
const released = apiOf((path) => readAt(commit, path));
const broken = [
  ...breakingChanges(released.rest, current.rest).map((text) => `REST     ${text}`),
  ...findBreakingChanges(released.graphql, current.graphql).map(
    ({ description }) => `GraphQL  ${description}`,
  ),
];
if (broken.length > 0) {
  console.error(
    `The API breaks programs written for ${version} (${commit}):\n\n  ${broken.join('\n  ')}\n\n` +
      'Keep what there was, and add beside it.',
  );
  process.exitCode = 1;
}
