import { readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { beforeAll, describe, expect, test } from '@jest/globals';
import type { ApiDocument } from '../../platform/openapi/whole-document.js';
import { printedDocument } from '../../print-openapi.js';
import { printedSchema } from '../graphql/print-schema.js';
import { referencePages } from './reference.js';

const folder = fileURLToPath(new URL('../../../../../docs/api/', import.meta.url));

let document: ApiDocument;
let pages: Map<string, string>;
beforeAll(async () => {
  document = await printedDocument();
  pages = referencePages(document, await printedSchema());
});

// With UPDATE_SCHEMA=1 (`npm run reference`) this test writes the pages.
test('the reference in docs/api is what the code serves', async () => {
  if (process.env.UPDATE_SCHEMA) {
    for (const [path, text] of pages) {
      await writeFile(join(folder, path), text);
    }
  }
  for (const [path, text] of pages) {
    expect([path, await readFile(join(folder, path), 'utf8')]).toEqual([path, text]);
  }
});

describe('the reference', () => {
  test('lists every route', () => {
    const text = [...pages.values()].join('\n');
    for (const [path, methods] of Object.entries(document.paths)) {
      for (const method of Object.keys(methods))
        expect(text).toContain(`\`${method.toUpperCase()} ${path}\``);
    }
  });

  test('has no link to what is not there', () => {
    for (const [path, text] of pages) {
      for (const [, target = ''] of text.matchAll(/\]\(([^)]+)\)/g)) {
        const [file = '', part] = target.split('#');
        if (file !== '' && !pages.has(join(dirname(path), file))) continue;
        const other = pages.get(file === '' ? path : join(dirname(path), file)) ?? '';
        const anchors = new Set([
          ...[...other.matchAll(/^#+ (.*)$/gm)].map(([, title = '']) =>
            title
              .replace(/ \(input\)$/, '')
              .toLowerCase()
              .replaceAll(/[^a-z0-9 -]/g, '')
              .replaceAll(' ', '-'),
          ),
          ...[...other.matchAll(/<a id="([^"]+)">/g)].map(([, id]) => id),
        ]);
        if (part !== undefined) expect([path, target, anchors.has(part)]).toEqual([path, target, true]);
      }
    }
  });
});
