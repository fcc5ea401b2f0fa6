import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from '@jest/globals';
import { NewDrvm } from '../../apps/api/src/drvms/placement/drvm-request.js';
import { NAMED, NOT_SETTINGS, RESTORED, STORED_ELSEWHERE } from '../support/drvm-settings.js';

const schema = readFileSync(join(import.meta.dirname, '../../prisma/schema.prisma'), 'utf8');
const models = new Map(
  Array.from(schema.matchAll(/^model (\w+) \{([\s\S]*?)^\}/gm), ([, name, body]) => [
    name,
    Array.from(body.matchAll(/^ +(\w+) +(\w+)/gm), ([, field, type]) => ({ field, type })),
  ]),
);
const columnsOf = (model) => models.get(model).flatMap(({ field, type }) => (models.has(type) ? [] : field));
const isOfDrvm = ({ field, type }) => field === 'drvmId' || type === 'Drvm';
const found = {
  Drvm: columnsOf('Drvm'),
  Slice: columnsOf('Slice'),
  NewDrvm: Object.keys(NewDrvm.shape).filter((field) => !STORED_ELSEWHERE.includes(field)),
  // Tenants, users and environments have DRVMs; they are not part of one.
  tables: [...models.keys()].filter(
    (name) => models.get(name).some(isOfDrvm) && !['Tenant', 'User', 'Environment'].includes(name),
  ),
};

describe('test/support/drvm-settings.ts says what a backup does with', () => {
  test.each(Object.keys(found))('all of %s', (part) => {
    const listed = [...RESTORED[part], ...Object.keys(NAMED[part] ?? {}), ...NOT_SETTINGS[part]];
    expect(found[part].length).toBeGreaterThan(5);
    expect(found[part].filter((name) => !listed.includes(name))).toEqual([]);
  });
});
