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

const namesIn = async (bytes: Buffer) =>
  (await readRoster(bytes.toString('base64'), { hasTeams: true })).entries.map((each) => each.displayName);
const rosterOf = (name: string, team = '1') => `user;full name;team\nana;Ana Paz;1\nu;${name};${team}\n`;
const WINDOWS_1252 = new TextDecoder('windows-1252').decode(Uint8Array.from({ length: 256 }, (_, at) => at));
const inWindows1252 = (text: string) => Buffer.from([...text].map((each) => WINDOWS_1252.indexOf(each)));

// Each name is what Windows-1252 makes of its bytes in that encoding.
test.each([
  ['Mac Roman', 'Mar’a,D’az,Mart’,Pe–a,L—pez,JosŽ,Raœl,Jesœs,çngel,GARCêA,Jo‹o,JOÌO,ƒric,No‘l,Jšrg,MŸller'],
  ['CP850', 'Mar¡a,N£¤ez,Jos‚,Gonz\xa0lez,µlvarez,LàPEZ,GARCÖA,JoÆo,Simäes,H‚lŠne,J”rg,Weiá,SCHŽFER'],
  ['Windows-1250', 'Micha³,£ukasz,Kamiñski,Jêdrzej,Dvoøák,Kuèera,NÌMEC,Tùma'],
  ['ISO 8859-2', 'D±browski,Wi¶niewski,Tomá¹,©imon'],
])('one garbled name refuses a whole roster in %s', async (_, names) => {
  for (const name of names.split(','))
    await expect(namesIn(inWindows1252(rosterOf(name)))).rejects.toMatchObject({
      message: `line 3: the name "${name}" is garbled, so the file is neither UTF-8 nor Windows-1252`,
      hint: expect.stringContaining('"CSV UTF-8" or .xlsx'),
    });
});

test('a garbled team, a garbled name in a list of addresses and a control character refuse the roster', async () => {
  await expect(namesIn(inWindows1252(rosterOf('Eva', 'Comisi—n 1')))).rejects.toThrow('"Comisi—n 1"');
  await expect(namesIn(inWindows1252('Pe–a <p@example.org>'))).rejects.toThrow('line 1: the name "Pe–a"');
  await expect(namesIn(inWindows1252(rosterOf('Fran\x8dois')))).rejects.toThrow('"Fran\ufffdois"');
});

test.each([
  'O’Brien,D’Angelo,D´Angelo,d’Arc,O’neill,Floc’h,van ’t Hoff,Sa’id,Ka‘iulani,Ndung’u,Niccolo’,McDonald Peña',
  'Žižek,Miloš,Krško,TOMÁŠ,Œuvrard,Lebœuf,Schœlcher,Kœnig,Gal·la,Mª Núñez,García–López,José “Pepe” Sá',
  'GONÇALVES,João Simões,Eloá,Hélène,L’Haÿ,Weiß,SCHÖN,Søren Høie,Bjørn,Þóra,Sìne,Fañch,Ó hÓgáin',
])('real names are kept in UTF-8 and in Windows-1252: %s', async (names) => {
  for (const name of names.split(','))
    for (const encode of [Buffer.from, inWindows1252])
      expect(await namesIn(encode(rosterOf(name)))).toEqual(['Ana Paz', name]);
});

test('no-break spaces and the punctuation of teams are not taken for garbled letters', async () => {
  for (const team of ['Ana’s team', '¡Vamos!', 'Grupo N°1 – mañana', '2º «B»'])
    expect(await namesIn(inWindows1252(rosterOf('Juan\xa0de\xa0la\xa0Cruz', team)))).toContain(
      'Juan de la Cruz',
    );
});

test('any name is kept in UTF-8 and UTF-16', async () => {
  for (const name of ['Dvořák', 'Nguyễn Văn Bình', '李明', 'Ольга', 'محمد', 'Il’ya'])
    for (const encoding of ['utf8', 'utf16le'] as const)
      expect(await namesIn(Buffer.from(`\uFEFF${rosterOf(name)}`, encoding))).toContain(name);
});

test.each([
  ['Manual Posting', 'Points Possible'],
  ['Publicación manual', 'Puntos posibles'],
])(
  "the row %s of Canvas's gradebook is left out, but no other row without a person",
  async (posting, points) => {
    const gradebook = `Student,ID,SIS Login ID,Lab (7)\n,,,${posting}\n    ${points},,,10\n"Paz, Ana",1,apaz,9\n,2,,8\n`;
    const { entries } = await readRoster(Buffer.from(gradebook).toString('base64'));
    expect(entries.map(({ line, name, fault }) => [line, name, fault !== null])).toEqual([
      [4, 'apaz', false],
      [5, '', true],
    ]);
  },
);
