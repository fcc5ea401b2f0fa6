/** The people in a CSV or xlsx file, such as Moodle's exports of participants and grades. */
import { DrvsError, type Localizable, msg, type Role } from '@drvs/contracts';
import { suggestName } from '@drvs/input';
import type { Columns, TableRow } from '@drvs/input/tables';
import { z } from 'zod';
import { issueText } from '../../platform/http/issue-text.js';
import { readTableFile } from '../../platform/http/table-file.js';
import { DisplayName, Email, UserName } from './user-input.js';

export interface RosterEntry {
  line: number;
  name: string;
  displayName: string | null;
  email: string | null;
  role: Role | null;
  team: string | null;
  fault: { error: DrvsError; column: string | null } | null;
}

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
  role: ['role', 'roles', 'rol'],
} as const;
const TEAM_HEADERS = ['team', 'group', 'groups', 'equipo', 'grupo', 'grupos'] as const;
type Column = keyof typeof HEADERS | 'team';

const TeamName = z
  .string()
  .max(100)
  .regex(/^\P{Cc}*$/u, 'it has a control character');

/** A teacher is not made an administrator by inference: only DRVS's own name for the role does that. */
const ROLE_WORDS = new Map<string, Role>([
  ...['member', 'student', 'miembro', 'estudiante', 'alumno', 'alumna'].map(
    (word) => [word, 'member'] as const,
  ),
  ['auditor', 'auditor'],
  ['tenant-admin', 'tenant-admin'],
]);

/** @param hasTeams without it, a column of teams is reported as not used */
export async function readRoster(
  file: string,
  { hasTeams = false, maxRows }: { hasTeams?: boolean; maxRows?: number } = {},
): Promise<{ entries: RosterEntry[]; notices: Localizable[] }> {
  const headers = { ...HEADERS, ...(hasTeams && { team: TEAM_HEADERS }) } as Columns<Column>['headers'];
  const { rows, noticeTexts: notices } = await readTableFile(
    file,
    { headers, required: ['username', 'email'] },
    maxRows,
  );
  return { entries: rows.map(entryOf), notices };
}

function entryOf({ line, cells, fault: rowFault }: TableRow<Column>): RosterEntry {
  let fault: RosterEntry['fault'] = null;
  const refuse = (column: Column | null, message: Localizable, hint?: string): void => {
    const error = new DrvsError('InvalidInput', message, { hint });
    fault ??= { error, column: (column && cells[column]?.column) ?? null };
  };
  const check = (column: Column, schema: z.ZodType, text: string | null, hint?: string): void => {
    const issue = text === null ? undefined : schema.safeParse(text).error?.issues[0];
    if (issue) refuse(column, msg`"${text}" is not valid: ${issueText(issue)}`, hint);
  };
  if (rowFault) refuse(null, rowFault.texts.message, rowFault.hint);

  const names = cells.fullName ? [cells.fullName] : [cells.givenName, cells.surname];
  const displayName =
    names
      .map((cell) => cell?.text ?? '')
      .join(' ')
      .replace(/\s+/g, ' ')
      .trim()
      .normalize() || null;
  const email = cells.email?.text.toLowerCase() ?? null;
  const name = cells.username?.text.toLowerCase() ?? email ?? '';
  const role = ROLE_WORDS.get(cells.role?.text.toLowerCase() ?? 'member') ?? null;

  check('email', Email, email);
  if (name === '') refuse(null, 'the row has neither a user name nor an e-mail address', 'Give one of them.');
  const suggestion = suggestName(name.split('@')[0]!);
  check(
    cells.username ? 'username' : 'email',
    UserName,
    name,
    suggestion && `Give the user name ${suggestion}.`,
  );
  check(cells.fullName ? 'fullName' : 'givenName', DisplayName, displayName);
  if (role === null)
    refuse('role', msg`"${cells.role?.text}" is not a role`, 'Write member, auditor or tenant-admin.');
  const team = cells.team?.text.replace(/\s+/g, ' ').normalize() ?? null;
  check('team', TeamName, team);
  return { line, name, displayName, email, role, team, fault };
}
