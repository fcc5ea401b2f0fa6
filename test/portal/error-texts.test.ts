import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { DrvsError, ERROR_CODES } from '@drvs/contracts';
import { parseMemoryMiB } from '@drvs/input';
import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { NewDrvm } from '../../apps/api/src/drvms/placement/drvm-request.js';
import { fromZod } from '../../apps/api/src/platform/http/problem.filter.js';
import { Catalog } from '../../apps/portal/src/i18n/catalog.js';
import { errorTexts } from '../support/error-texts.js';

const read = (path: string) =>
  JSON.parse(readFileSync(join(import.meta.dirname, '../../apps/portal/src', path), 'utf8'));
const { errors, parts } = read('i18n/errors.es.json') as Record<'errors' | 'parts', Record<string, string>>;
const catalog = new Catalog({ ...parts, ...errors });
const filled = (template: string) => template.replace(/\{(\d)\*?\}/g, 'value$1');

describe('Errors in Spanish', () => {
  const inSource = errorTexts();

  it('have a title for each code', () => {
    expect(Object.keys(read('messages/es.json').apiTexts.errors).sort()).toEqual(
      Object.keys(ERROR_CODES).sort(),
    );
  });

  it('have a translation of each message and hint in the source, and of no other', () => {
    expect(inSource.size).toBeGreaterThan(900);
    expect([...inSource].filter(([text]) => !(text in errors))).toEqual([]);
    expect(Object.keys(errors).filter((text) => !inSource.has(text))).toEqual([]);
  });

  it('are each found by their own text, with their values in place', () => {
    const wrong = Object.entries({ ...parts, ...errors }).filter(
      // Where two values touch, their boundary cannot be seen.
      ([text, spanish]) => !text.includes('}{') && catalog.translate(filled(text)) !== filled(spanish),
    );
    expect(wrong).toEqual([]);
  });

  it('translate what a validation or a parser says, also inside another message', () => {
    const invalid = NewDrvm.safeParse({ name: 'aula', cpu: 1, memoryMiB: 1 }).error!;
    expect(catalog.translate(fromZod(invalid).message)).toBe('memoryMiB: debe ser al menos 192');
    let message = '';
    try {
      parseMemoryMiB('512');
    } catch (error) {
      ({ message } = DrvsError.from(error));
    }
    expect(catalog.translate(`ana (3 of 30): ${message}`)).toBe('ana (3 de 30): a 512 le falta la unidad');
  });

  it('leave an unknown sentence alone', () => {
    for (const text of ['the fan is out of order', 'cats have no lease and are not stopped'])
      expect(catalog.translate(text)).toBeUndefined();
  });

  it("keep users' text as it is", () => {
    fc.assert(
      fc.property(fc.oneof(fc.string(), fc.constantFrom('running', '$& {0*}')), (name) => {
        expect(catalog.translate(`there is no DRVM ${name}`)).toBe(`no existe la DRVM ${name}`);
      }),
    );
  });
});
