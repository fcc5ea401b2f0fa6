/** Finds the columns of a roster. */
import { DrvsError, type Localizable, msg } from '@drvs/contracts';
import { InputError } from '@drvs/input';
import type { TableRow } from '@drvs/input/tables';
import { z } from 'zod';
import { withinRowLimit } from '../../platform/http/table-file.js';

const HEADERS = {
  username: ['username', 'user', 'login', 'usuario', 'nombre de usuario'],
  email: [
    'email',
    'email address',
    'mail',
    'correo',
    'correo electrónico',
    'dirección de correo',
    'dirección de correo electrónico',
    'dirección email',
  ],
  fullName: [
    'full name',
    'display name',
    'nombre completo',
    'nombre y apellido',
    'nombre y apellidos',
    'apellido y nombre',
    'apellidos y nombre',
  ],
  givenName: ['first name', 'given name', 'name', 'nombre', 'nombres'],
  surname: ['last name', 'surname', 'family name', 'apellido', 'apellidos'],
  /** Where there is no other name. */
  student: ['student', 'student name', 'alumno', 'estudiante'],
  role: ['role', 'roles', 'rol'],
} as const;
const TEAM_HEADERS = ['team', 'group', 'groups', 'equipo', 'grupo', 'grupos'] as const;
export type RosterColumn = keyof typeof HEADERS | 'team';

/** These stand for the user name in a file that has neither that nor an address: Canvas's login, then a student number. */
const OTHER_USERNAMES = [
  ['sis login id', 'login id'],
  ['legajo', 'matrícula', 'padrón', 'student number'],
];

const Header = z.string().max(200).optional();
export const RosterColumns = z
  .strictObject({
    username: Header,
    email: Header,
    fullName: Header,
    givenName: Header,
    surname: Header,
    role: Header,
    team: Header,
  })
  .describe("The file's header for a column that is not recognized; empty to ignore one that is");

export interface RosterOptions {
  /** Without it, a column of teams is reported as not used. */
  hasTeams?: boolean;
  /** Teachers and assistants are roles. */
  hasStaff?: boolean;
  maxRows?: number;
  columns?: z.infer<typeof RosterColumns>;
}

export interface RosterTable {
  rows: TableRow<RosterColumn>[];
  noticeTexts: Localizable[];
  /** From which `columns` can be chosen. */
  headers: string[];
}

/** @throws DrvsError, with `details.headers` if choosing the columns may help */
export async function readRosterTable(
  bytes: Uint8Array,
  { hasTeams, maxRows, columns = {} }: RosterOptions,
): Promise<RosterTable> {
  const { likelyHeaders, readAddressList, readTable } = await import('@drvs/input/tables');
  const rows = readAddressList(bytes)?.map(({ line, address, name }) => {
    const cells = { email: { text: address, column: 'email' }, fullName: { text: name, column: 'name' } };
    return { line, cells, fault: null };
  });
  if (rows) return withinRowLimit({ rows, noticeTexts: [], headers: [] }, maxRows);
  const headers = likelyHeaders(bytes);
  const chosen = Object.entries(columns).filter(
    ([key, header]) => header !== undefined && (hasTeams || key !== 'team'),
  );
  const unknown = chosen.find(
    ([, header]) => header && !headers.some((each) => each.toLowerCase() === header.toLowerCase()),
  );
  const refuse = (message: Localizable, hint?: Localizable, field = 'file'): DrvsError =>
    new DrvsError('InvalidInput', message, { hint, field, details: { headers } });
  if (unknown)
    throw refuse(msg`the file has no column ${unknown[1]}`, msg`It has: ${headers.join(', ')}.`, 'columns');
  let fault: InputError | undefined;
  for (const more of [[], ...OTHER_USERNAMES]) {
    const usual = {
      ...HEADERS,
      username: [...HEADERS.username, ...more],
      ...(hasTeams && { team: TEAM_HEADERS }),
    };
    // A header that is named twice belongs to the later column.
    const known = Object.fromEntries([
      ...Object.entries(usual).filter(([key]) => !chosen.some(([other]) => other === key)),
      ...chosen.map(([key, header]) => [key, header ? [header] : []]),
    ]);
    try {
      return {
        ...withinRowLimit(
          readTable<RosterColumn>(bytes, { headers: known, required: ['username', 'email'] }),
          maxRows,
        ),
        headers,
      };
    } catch (error) {
      if (!(error instanceof InputError) || error.fault !== 'UnreadableFile') throw error;
      fault ??= error;
    }
  }
  throw refuse(fault!.texts.message, fault!.texts.hint);
}
