import { describe, expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { zipSync } from 'fflate';
import { InputError } from '../index.js';
import { readTable } from './index.js';

const COLUMNS = {
  headers: { name: ['name', 'nombre'], cpu: ['cpu', 'núcleos'], memory: ['memory', 'memoria'] },
  required: ['name'],
} as const;
const read = (file: string | Uint8Array) =>
  readTable(typeof file === 'string' ? Buffer.from(file) : file, COLUMNS);
/** Each row as its line and texts, or its line and fault. */
const rowsOf = (file: string | Uint8Array) =>
  read(file).rows.map(({ line, cells, fault }) =>
    fault ? [line, fault.message] : [line, cells.name?.text, cells.cpu?.text],
  );

describe('CSV', () => {
  test.each([
    ['commas', 'name,cpu\nana,"0,5"'],
    ['semicolons', 'name;cpu\r\nana;0,5\r\n;\r\n'],
    ['tabs', 'name\tmemory\tcpu\n"ana"\t\t0,5\n'],
    ['spaces and old line ends', ' name ; cpu \r "ana" ; 0,5 \r'],
    ['Spanish headers in another order', 'NUCLEOS;Nombre\n0,5;ana'],
    ['a trailing separator', 'name;cpu\nana;0,5;\n'],
  ])('with %s', (_, text) => expect(rowsOf(text)).toEqual([[2, 'ana', '0,5']]));

  const inBytes = (...names: string[]) => Buffer.from(['name', ...names].join('\r\n'), 'latin1');

  test.each([
    'María Núñez,González,Álvarez,Íñigo,Sá,GARCÍA PEÑA,Mª Ángeles,Nº 1,Ana\xa0Lopez,¡Hola!',
    'João,JOÃO,Conceição,CONCEIÇÃO,Simões,SIMÕES,Luís,Antônio,Ângela,Inês',
    'François,Hélène,Éric,Zoë,Anaïs,Leb\x9cuf,D\x92Angelo,Nom d\x92utilisateur,élève,«\xa0Léa\xa0»',
    'Müller,MÜLLER,Jörg,BJÖRN,Käthe,Weiß,Özil,\x84Jürgen\x93,\x93Bob\x94 O\x92Brien,Ana\x96Eva',
    'Milo\x9a,\x8aimon,\x8eeljko,Dra\x9een,TOMÁ\x8a,Øystein,Þóra,ørjan',
  ])('in Windows-1252 keeps %s', (list) => {
    for (const names of [list.split(','), ...list.split(',').map((name) => [name])])
      expect(rowsOf(inBytes(...names)).map(([, name]) => name)).toEqual(
        names.map((name) => new TextDecoder('windows-1252').decode(Buffer.from(name, 'latin1'))),
      );
  });

  test('rows keep their own line after titles, empty rows and cells of several lines', () => {
    const text =
      'sep=;\r\nNombre;Redes, 2027\r\n\r\nname;cpu;notes\r\nana;1;"a\r\n""b"""\r\n;;\r\nname;cpu;notes\r\nluis\r\n';
    expect(rowsOf(text)).toEqual([
      [5, 'ana', '1'],
      [9, 'luis', undefined],
    ]);
    expect(read(text).notices).toEqual([
      'the lines above the header, line 4, are not read',
      'the column "notes" is not used',
    ]);
  });

  test.each(['name,cpu\nana,1,2', 'name,cpu,\nana,1,2', 'name,cpu,notes\nana,1,5,', 'name\nana,1'])(
    'a row with more cells than the header is refused: %j',
    (text) => expect(rowsOf(text)).toEqual([[2, expect.stringContaining('more cells than the header')]]),
  );

  test.each(['Memoria (GiB)', 'memory [GiB]', 'memoryGiB', 'memory_GiB'])(
    'the header %s names a unit',
    (column) =>
      expect(read(`name,${column}\nana,4`).rows[0]?.cells.memory).toEqual({ text: '4', column, unit: 'GiB' }),
  );

  test.each([
    ['', 'no header row with a column name'],
    ['ana,1\n', 'no header row with a column name'],
    ['name,cpu,Núcleos\n', 'line 1: the columns "cpu" and "Núcleos" mean the same'],
    ['name,cpu\nana,1\n"luis,2\neva,3', 'line 3 has a quoted cell without a closing quote'],
  ])('%j is refused whole', (text, message) => expect(() => read(text)).toThrow(message));

  test('lines and columns are limited', () => {
    expect(() => read(`name\n${'a\n'.repeat(10_000)}`)).toThrow('more than 10000 lines');
    expect(() => read(`name\n${'a,'.repeat(300)}`)).toThrow('more than 256 columns');
  });

  test('any cells come back as they were written', async () => {
    const cell = fc
      .string({ unit: fc.constantFrom(...'añ1,;\t|" \n'), maxLength: 8 })
      .map((text) => `x${text}x`);
    await fc.assert(
      fc.property(fc.array(fc.tuple(cell, cell)), fc.constantFrom(',', ';', '\t'), (rows, delimiter) => {
        const lines = [['name', 'cpu'], ...rows].map((row) =>
          row.map((text) => `"${text.replaceAll('"', '""')}"`).join(delimiter),
        );
        expect(rowsOf(lines.join('\r\n')).map((row) => row.slice(1))).toEqual(rows);
      }),
    );
  });
});

const HEADER = '<row r="2"><c r="B2" t="s"><v>0</v></c><c r="C2" t="inlineStr"><is><t>CPU</t></is></c></row>';
const ANA = '<c t="s" r="B4"><v>1</v></c>';

/** An empty cover sheet, then a sheet with these rows. */
function workbook(rows: string, after = ''): Uint8Array {
  const parts = {
    'xl/workbook.xml':
      '<workbook><sheets><sheet name="Cover" r:id="a"/><sheet name="List" r:id="b"/></sheets></workbook>',
    'xl/_rels/workbook.xml.rels': `<Relationships><Relationship Id="a" Target="a.xml"/><Relationship Id="b" Target="/xl/b.xml"/>
      <Relationship Id="c" Type="r/sharedStrings" Target="strings.xml"/><Relationship Id="d" Type="r/styles" Target="styles.xml"/></Relationships>`,
    'xl/strings.xml':
      '<sst><si><t>Nombre</t></si><si><r><t>a</t></r><r><t>&#241;a</t></r><rPh><t>x</t></rPh></si></sst>',
    'xl/styles.xml': '<styleSheet><cellXfs><xf numFmtId="0"/><xf numFmtId="16"/></cellXfs></styleSheet>',
    'xl/a.xml': '<worksheet/>',
    'xl/b.xml': `<x:worksheet><x:sheetData>${rows}</x:sheetData>${after}</x:worksheet>`,
  };
  const files = Object.entries(parts).map(([path, xml]) => [path, Buffer.from(xml)]);
  return zipSync(Object.fromEntries(files), { mtime: '2027-01-01' });
}

describe('xlsx', () => {
  test.each([
    ['a number', '<c r="C4"><v>0.30000000000000004</v></c>', '0.3'],
    ['a formula', '<c><f>1/2</f><v>0.5</v></c>', '0.5'],
    ['a formula that was never calculated', '<c r="C4"><f>1/2</f><v/></c>', '=1/2'],
    ['an error', '<c r="C4" t="e"><v>#REF!</v></c>', '#REF!'],
    ['a number that became a date', '<c r="C4" s="1"><v>46508</v></c>', '2027-05-01'],
  ])('%s is read as its text', (_, cell, text) =>
    expect(rowsOf(workbook(`${HEADER}<row r="4">${ANA}${cell}</row>`))).toEqual([[4, 'aña', text]]),
  );

  test('a merged cell holds for each of its rows', () => {
    const rows = `${HEADER}<row>${ANA}<c><v>2</v></c></row><row><c r="B5" t="str"><v>eva</v></c></row>`;
    expect(rowsOf(workbook(rows, '<mergeCell ref="C4:C5"/>'))).toEqual([
      [4, 'aña', '2'],
      [5, 'eva', '2'],
    ]);
  });

  test('what would unpack or spread beyond the limits is refused', () => {
    expect(() => read(workbook(' '.repeat(9 * 2 ** 20)))).toThrow('more than 8 MiB when unpacked');
    expect(() => read(workbook('<row><c r="XFD1048576"><v>1</v></c></row>'))).toThrow(
      'more than 10000 lines',
    );
    const wide = Array.from({ length: 2_000 }, (_, at) => `<c r="IV${at + 1}"><v>1</v></c>`);
    expect(() => read(workbook(wide.join('')))).toThrow('more than 500000 cells');
    expect(rowsOf(workbook(`${HEADER}<row r="1048576"><c r="XFD1048576" s="1"/></row>`))).toEqual([]);
  });

  test('other archives and old workbooks are named as such', () => {
    expect(() => read(zipSync({ 'content.xml': Buffer.from('<a/>') }))).toThrow('not an .xlsx workbook');
    expect(() => read(Buffer.from([0xd0, 0xcf, 0x11, 0xe0]))).toThrow('.xls workbook');
  });
});

test('a damaged file gives a table or an InputError', async () => {
  const files = [
    workbook(`${HEADER}<row>${ANA}</row>`),
    Buffer.from('name;cpu\r\n"a;""b";0,5\r\nluis;1\r\n'),
  ];
  const damage = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 4 });
  await fc.assert(
    fc.property(fc.constantFrom(...files), damage, fc.nat(20), (file, changes, cut) => {
      const bytes = Uint8Array.from(file.subarray(0, file.length - cut));
      for (const [at, byte] of changes) bytes[at % bytes.length] = byte;
      try {
        return read(bytes).rows.every(({ line }) => line > 1);
      } catch (error) {
        return error instanceof InputError;
      }
    }),
    { numRuns: 1_000 },
  );
});
