import { expect, test } from '@jest/globals';
import { readRoster } from './roster-file.js';

async function entryOf(number: string) {
  const file = Buffer.from(`Legajo;Grupo\n${number};2.0\n`).toString('base64');
  return (await readRoster(file, { hasTeams: true })).entries[0]!;
}

test.each(['10234', '10234.0', '10234,00', '10234.000'])(
  'the student number %s is read as 10234',
  async (number) => {
    expect(await entryOf(number)).toMatchObject({ name: '10234', team: '2', fault: null });
  },
);

test.each(['10.234', '10,234', '10.000', '35.123.456', '1.0234E+04', '1E+11'])(
  'the formatted student number %s is refused',
  async (number) => {
    expect((await entryOf(number)).fault?.error.message).toBe(
      `"${number}" is a formatted number, not a user name`,
    );
  },
);

test.each(['NaN', 'NA', 'NULL'])('the missing value %s does not become a user name', async (text) => {
  expect((await entryOf(text)).fault?.error.message).toBe(`"${text}" stands for a missing value`);
});
