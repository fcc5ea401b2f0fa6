import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { buildSchema, Kind, parse } from 'graphql';

/** The mutations that the portal does not send, each with its reason. */
const EXCEPTIONS = {
  allocationCandidates: 'for programs that choose a placement themselves; the form shows planDrvm',
  createDrvms: 'for programs; the portal creates many with importDrvmFile',
  importDrvms: 'it takes parsed rows; the portal sends the file to importDrvmFile',
  restoreNode: 'the older form of restoreNodeTo',
  handOutToCourse: 'the portal sends the files as bytes, by REST',
  makeDirectory: 'the file manager uses REST, as it does for uploads',
  removeFile: 'the file manager uses REST, as it does for uploads',
  renameFile: 'the file manager uses REST, as it does for uploads',
};

const root = join(import.meta.dirname, '../..');
const source = join(root, 'apps/portal/src');
const files = readdirSync(source, { recursive: true, encoding: 'utf8' })
  .filter((path) => /\.tsx?$/.test(path) && !/^gen\/|\.test\./.test(path))
  .map((path) => ({ path, text: readFileSync(join(source, path), 'utf8') }));

it('sends each mutation of the API from a screen, except for at most 8', () => {
  const screens = files.filter(({ path }) => !path.startsWith('graphql/'));
  const sent = files
    .flatMap(({ text }) => [...text.matchAll(/export const (\w+) = graphql\(`\s*(mutation [^`]+)`/g)])
    .filter(([, name]) => screens.some(({ text }) => text.includes(`(${name}`) || text.includes(` ${name},`)))
    .flatMap(([, , document]) => parse(document).definitions)
    .flatMap((definition) =>
      definition.kind === Kind.OPERATION_DEFINITION ? definition.selectionSet.selections : [],
    )
    .map((field) => field.kind === Kind.FIELD && field.name.value);
  const schema = buildSchema(readFileSync(join(root, 'apps/api/schema.graphql'), 'utf8'));
  const missing = Object.keys(schema.getMutationType().getFields()).filter((name) => !sent.includes(name));
  expect(missing.sort()).toEqual(Object.keys(EXCEPTIONS).sort());
  expect(missing.length).toBeLessThanOrEqual(8);
});
