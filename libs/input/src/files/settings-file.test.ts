import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { SettingsError, SettingsFile } from './settings-file.js';

const KEYS = ['DRVS_API_URL', 'DRVS_HOST', 'DRVS_PORTS', 'DRVS_OFFER_MEMORY_MIB', 'DRVS_ENROL_TOKEN'];
const read = (content: string | Uint8Array) => SettingsFile.read('a.conf', () => Buffer.from(content), KEYS);

function failure(run: () => unknown): string {
  try {
    run();
  } catch (error) {
    if (error instanceof SettingsError) return `${error.message} | ${error.hint}`;
    throw error;
  }
  return 'accepted';
}

describe('a configuration file', () => {
  it.each<[string, string | Uint8Array]>([
    ['plain', 'DRVS_HOST=a\nDRVS_PORTS=1-2\n'],
    ['a byte-order mark and CRLF', '\uFEFFDRVS_HOST=a\r\nDRVS_PORTS=1-2\r\n'],
    ['CR', 'DRVS_HOST=a\rDRVS_PORTS=1-2'],
    ['UTF-16', Buffer.from('\uFEFFDRVS_HOST=a\r\nDRVS_PORTS=1-2', 'utf16le')],
    ['quotes', 'DRVS_HOST="a"\nDRVS_PORTS=\'1-2\' # why\n'],
    ['spaces and export', '  export DRVS_HOST = a\u00A0\n\t\u200BDRVS_PORTS\t=\t1-2  # why\n'],
    ['comments and empty values', '# x\n; y\n\nDRVS_HOST=a\nDRVS_API_URL= # none\nDRVS_PORTS=1-2'],
  ])('is read with %s', (_, content) => {
    expect(read(content).values).toEqual({ DRVS_HOST: 'a', DRVS_PORTS: '1-2' });
  });

  it('keeps #, $, =, backslashes and joiners inside a value', () => {
    expect(read('DRVS_HOST=a#b$c=\\d\nDRVS_PORTS="x # \u200Dy"').values).toEqual({
      DRVS_HOST: 'a#b$c=\\d',
      DRVS_PORTS: 'x # \u200Dy',
    });
  });

  it.each([
    ['DRVS_HOTS=a', 'there is no setting "DRVS_HOTS" | Did you mean DRVS_HOST?'],
    ['api-url=a', 'there is no setting "api-url" | Did you mean DRVS_API_URL?'],
    ['DRVS_ENROLL_TOKEN=a', 'Did you mean DRVS_ENROL_TOKEN?'],
    ['DRVS_MEMORY=a', 'Did you mean DRVS_OFFER_MEMORY_MIB?'],
    ['__proto__=a', 'there is no setting "__proto__"'],
    ['COLOUR=a', 'The settings are DRVS_API_URL, DRVS_HOST'],
    ['DRVS_HOST: a', 'this is not a setting | Write KEY=value'],
    ['[agent]', 'this is not a setting'],
    ['DRVS_HOST="a', 'the quotes of DRVS_HOST do not match'],
    ['DRVS_HOST="a" b', 'the quotes of DRVS_HOST do not match'],
    ['DRVS_HOST=“a”', 'DRVS_HOST has typographic quotes'],
    ['DRVS_PORTS=3-4', 'DRVS_PORTS is also set in line 2'],
  ])('names the line and the remedy of %s', (line, expected) => {
    const said = failure(() => read(`# first\r\nDRVS_PORTS=1-2\r\n${line}\r\n`));
    expect(said).toMatch(/^a\.conf:3: /);
    expect(said).toContain(expected);
  });

  it('is refused when it is too large, not text or unreadable', () => {
    expect(failure(() => read('#'.repeat(65_537)))).toContain('a.conf: the file is larger than 64 KiB');
    expect(failure(() => read(Uint8Array.of(1, 2, 0, 0, 3)))).toContain('a.conf: the file is not text');
    const denied = () => {
      throw Object.assign(new Error('permission denied'), { code: 'EACCES' });
    };
    expect(failure(() => SettingsFile.read('a.conf', denied, KEYS))).toBe(
      'a.conf cannot be read: permission denied | Run the command with sudo.',
    );
  });

  it('keeps its comments and other lines when values are set', () => {
    const file = read('# Where.\n#DRVS_HOST=10.0.0.1\n\nDRVS_PORTS=1-2\nDRVS_API_URL="u" # why\n');
    expect(
      file.textWith({ DRVS_HOST: 'a b', DRVS_PORTS: '3-4', DRVS_API_URL: 'u', DRVS_ENROL_TOKEN: 't' }),
    ).toBe(
      '# Where.\n#DRVS_HOST=10.0.0.1\nDRVS_HOST="a b"\n\nDRVS_PORTS=3-4\nDRVS_API_URL="u" # why\nDRVS_ENROL_TOKEN=t\n',
    );
  });

  const pieces = fc.constantFrom(
    ...KEYS,
    '=',
    '"',
    "'",
    '#',
    ' ',
    '\n',
    '\r',
    '\u2028',
    'export ',
    'é',
    '\\',
  );
  const texts = fc.array(pieces, { minLength: 1, maxLength: 12 }).map((parts) => parts.join(''));

  it('reads back each value that it writes', async () => {
    await fc.assert(
      fc.property(texts, (value) => {
        const said = failure(() => {
          expect(read(read('').textWith({ DRVS_HOST: value })).values).toEqual({ DRVS_HOST: value });
        });
        expect(said).toMatch(/^accepted|cannot be written/);
      }),
      { seed: 1, numRuns: 500 },
    );
  });

  it('is accepted or refused with its name, whatever it holds', async () => {
    await fc.assert(
      fc.property(fc.oneof(texts, fc.uint8Array()), (content) => {
        expect(failure(() => read(content))).toMatch(/^(accepted|a\.conf:)/);
      }),
      { seed: 1, numRuns: 1000 },
    );
  });
});
