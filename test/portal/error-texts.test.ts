import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  DrvsError,
  ERROR_CODES,
  Finding,
  joinMessages,
  localize,
  msg,
  replaceValue,
  textFields,
} from '@drvs/contracts';
import { parseInstant, parseMemoryMiB } from '@drvs/input';
import { readTable } from '@drvs/input/tables';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { z } from 'zod';
import { fromZod, toDrvsError, toProblem } from '../../apps/api/src/platform/http/problem.filter.js';
import { validate } from '../../libs/webassembly/src/loader/validate.js';
import { errorTexts } from '../support/error-texts.js';
import { labTest } from '../support/lab.js';
import { untranslatedTexts } from '../support/untranslated-texts.js';

const read = (path: string) =>
  JSON.parse(readFileSync(join(import.meta.dirname, '../../apps/portal/src', path), 'utf8'));
const { errors, parts } = read('i18n/errors.es.json') as Record<'errors' | 'parts', Record<string, string>>;
const catalog = new Map(Object.entries({ ...parts, ...errors }));
const sent = (value) => JSON.parse(JSON.stringify(value));

/** From a container through the API to the browser. */
function inSpanish(error) {
  const { texts, detail } = sent(toProblem(DrvsError.fromBody(sent(error.toBody()))));
  expect(detail).toBe(error.message);
  return localize(texts?.message ?? detail, catalog);
}

function thrownBy(parse, text) {
  try {
    parse(text);
  } catch (error) {
    return toDrvsError(error);
  }
}

describe('Errors in Spanish', () => {
  const { ids, untagged } = errorTexts();

  it('have a title for each code', () => {
    expect(Object.keys(read('messages/es.json').apiTexts.errors).sort()).toEqual(
      Object.keys(ERROR_CODES).sort(),
    );
  });

  it('have a name for each check of doctor', () => {
    expect(Object.keys(read('messages/es.json').apiTexts.checks)).toEqual(Finding.shape.check.options);
  });

  it('have a translation of each message and hint in the source, and of no other', () => {
    expect(ids.size).toBeGreaterThan(900);
    expect([...untagged]).toEqual([]);
    expect([...ids].filter(([id]) => /[a-z]{2}/i.test(id) && !catalog.has(id))).toEqual([]);
    const fromZodItself = /^(Too|Invalid|Unrecognized) /;
    const withValues = Object.keys(parts).filter((id) => id.includes('{0}') && !fromZodItself.test(id));
    expect([...Object.keys(errors), ...withValues].filter((id) => !ids.has(id))).toEqual([]);
  });

  labTest(
    'have a translation of each literal that the types show to be a message or a part of one',
    () => {
      expect(untranslatedTexts(catalog)).toEqual([]);
    },
    300_000,
  );

  it('use no value that their message lacks', () => {
    const isWrong = ([id, spanish]) =>
      [...spanish.matchAll(/\{(\d+)/g)].some(([, nth]) => !id.includes(`{${nth}}`));
    expect([...catalog].filter(isWrong)).toEqual([]);
  });

  it.each([
    [z.number().min(192), 1, 'debe ser al menos 192'],
    [z.string(), undefined, parts['Invalid input: expected {0}, received undefined']],
    [
      z.string(),
      1,
      localize({ id: 'Invalid input: expected {0}, received {1}', values: ['string', 'number'] }, catalog),
    ],
    [z.enum(['on', 'off']), 'up', parts['Invalid option: expected one of {0}'].replace('{0}', '"on"|"off"')],
  ])('translate what a validation reports (%#)', (schema, size, spanish) => {
    expect(inSpanish(fromZod(z.object({ size: schema }).safeParse({ size }).error))).toBe(`size: ${spanish}`);
  });

  it('translate what a parser reports, also inside another message', () => {
    const cause = thrownBy(parseMemoryMiB, '512').texts.message;
    const error = new DrvsError('InvalidInput', msg`${'ana'} (${3} of ${30}): ${cause}`);
    expect(error.message).toBe('ana (3 of 30): 512 has no unit');
    expect(inSpanish(error)).toBe('ana (3 de 30): a 512 le falta la unidad');
    expect(inSpanish(thrownBy(parseInstant, 'soon'))).toBe('"soon" no es una fecha ni una hora');
  });

  it('translate why a WebAssembly program is refused', () => {
    const refusalOf = (hex) => inSpanish(thrownBy(validate, Buffer.from(`0061736d01000000${hex}`, 'hex')));
    expect(refusalOf('')).toBe('El programa no tiene memoria');
    expect(refusalOf('0503010401')).toMatch(/^El programa usa memorias de 64 bits, /);
    expect(refusalOf('6300')).toMatch(/no es válido: unknown section 99$/);
  });

  it('translate the notices of an import', () => {
    const { noticeTexts } = readTable(Buffer.from('name,up\nana,1'), {
      headers: { name: ['name'] },
      required: ['name'],
    });
    expect(sent(noticeTexts).map((text) => localize(text, catalog))).toEqual(['no se usa la columna "up"']);
  });

  it('translate each item of a list, and the name of a state', () => {
    const list = joinMessages(
      [
        replaceValue(msg`${'draft'} is not a directory`, 'draft', '/a'),
        'its node failed',
        msg`${'up'} is ${'up'}`,
      ],
      '; ',
    );
    expect(inSpanish(new DrvsError('StateConflict', list))).toBe(
      `/a no es una carpeta; ${parts['its node failed']}; up está ${parts.up}`,
    );
  });

  it('translate a text that was stored beside its English words', () => {
    const { detail, detailText } = sent(
      textFields('detail', msg`it could not be started: ${msg`there is no DRVM ${'running'}`}`),
    );
    expect(detail).toBe('it could not be started: there is no DRVM running');
    expect(localize(detailText, catalog)).toBe('no se pudo iniciar: no existe la DRVM running');
  });

  it('stay in English without their values, and ignore the values of another message', () => {
    const body = new DrvsError('NotFound', msg`there is no DRVM ${'a'}`).toBody();
    expect(inSpanish(DrvsError.fromBody({ ...body, texts: undefined }))).toBe('there is no DRVM a');
    expect(inSpanish(DrvsError.fromBody({ ...body, message: 'it is gone' }))).toBe('it is gone');
  });

  it("keep users' text as it is", async () => {
    await fc.assert(
      fc.property(
        fc.oneof(fc.string(), fc.constantFrom('running', '$& {0*}', 'there is no DRVM {0}')),
        (name) => {
          const error = new DrvsError('NotFound', msg`there is no DRVM ${name}`);
          expect(error.message).toBe(`there is no DRVM ${name}`);
          expect(inSpanish(error)).toBe(`no existe la DRVM ${name}`);
        },
      ),
    );
  });
});
