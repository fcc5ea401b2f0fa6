// Copies the version in the root package.json to the files that must repeat it. `npm version 1.2.3` runs this.
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const root = join(import.meta.dirname, '..');
const OWN_VERSION = /(?<=^ {2}"version": ")[^"]+/gm;
const DEPENDENCY = /(?<="@drvs\/[\w-]+": ")[^"]+/g;

/** @type {Record<string, RegExp[]>} */
const COPIES = {
  '{apps,libs}/*/package.json': [OWN_VERSION, DEPENDENCY],
  'package-lock.json': [/(?<="name": "(?:drvs|@drvs\/[\w-]+)",\s+"version": ")[^"]+/g, DEPENDENCY],
  'libs/webassembly/sdk/assemblyscript/dvos/package.json': [OWN_VERSION],
  'libs/webassembly/sdk/rust/Cargo.toml': [/(?<=^version = ")[^"]+/gm],
  // What `uname -r` prints in a DRVM.
  'libs/webassembly/src/guest/userland/system.ts': [/(?<=has\("r"\)\) parts\.push\(")[^"]+/g],
  'apps/api/openapi.json': [OWN_VERSION],
  'docs/api/README.md': [/(?<=^# DRVS )\S+/gm],
};

/**
 * @param {string} version
 * @returns {Map<string, string>} the new text of each file that names another version
 */
export function changesFor(version) {
  const changes = new Map();
  for (const [files, places] of Object.entries(COPIES)) {
    for (const path of globSync(files, { cwd: root })) {
      const text = readFileSync(join(root, path), 'utf8');
      const changed = places.reduce((result, place) => result.replace(place, version), text);
      if (changed !== text) changes.set(path, changed);
    }
  }
  return changes;
}

if (process.argv[1] === import.meta.filename) {
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  for (const [path, text] of changesFor(version)) {
    writeFileSync(join(root, path), text);
    console.error(`${path}: ${version}`);
  }
}
