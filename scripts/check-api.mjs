// Does the API still keep what the last release promised? Compares apps/api/openapi.json and apps/api/schema.graphql with
// the documents of that release in docs/api/baseline. Any break fails.
//
//   node scripts/check-api.mjs             compare; exit 1 and a list where something broke
//   node scripts/check-api.mjs --release   these documents are the release's: keep them as the new baseline
import { copyFile, readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildSchema, findBreakingChanges } from 'graphql';
import { breakingChanges } from '../apps/api/src/server/openapi/breaking-changes.ts';

const root = join(dirname(fileURLToPath(import.meta.url)), '..');
const documents = ['openapi.json', 'schema.graphql'];
const published = (name) => join(root, 'apps/api', name);
const baseline = (name) => join(root, 'docs/api/baseline', name);
const read = (path) => readFile(path, 'utf8');

if (process.argv[2] === '--release') {
  for (const name of documents) await copyFile(published(name), baseline(name));
  console.error('docs/api/baseline now holds what this version promises');
  process.exit(0);
}

const before = JSON.parse(await read(baseline('openapi.json')));
const after = JSON.parse(await read(published('openapi.json')));
const broken = [
  ...breakingChanges(before, after).map((text) => `REST     ${text}`),
  ...findBreakingChanges(
    buildSchema(await read(baseline('schema.graphql'))),
    buildSchema(await read(published('schema.graphql'))),
  ).map(({ description }) => `GraphQL  ${description}`),
];
const released = before.info.version;
if (broken.length === 0) process.exit(0);
console.error(
  `The API breaks what version ${released} promised (docs/api/baseline):\n\n  ${broken.join('\n  ')}\n\n` +
    'Programs and scripts of users count on it. Keep what there was and add beside it.',
);
process.exit(1);
