/** The people of a roster: an export of Moodle, Canvas or Guaraní, or a list of addresses. */
import { isUtf8 } from 'node:buffer';
import { DrvsError, type Localizable, msg, type Role, StaffRole } from '@drvs/contracts';
import { suggestName } from '@drvs/input';
import type { TableRow } from '@drvs/input/tables';
import { z } from 'zod';
import { issueText } from '../../platform/http/issue-text.js';
import { requireLegibleNames } from './garbled-names.js';
import { type RosterColumn, type RosterOptions, readRosterTable } from './roster-table.js';
import { DisplayName, Email, UserName } from './user-input.js';

export interface RosterEntry {
  line: number;
  name: string;
  displayName: string | null;
  email: string | null;
  role: Role | null;
  /** In a course. Such a person is a member of the department. */
  staff?: StaffRole;
  team: string | null;
  fault: { error: DrvsError; column: string | null } | null;
}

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

const STAFF_WORDS = [
  ['teacher', /^((editing ?)?teacher|instructor|lecturer|professor|profesora?|docente)$/],
  [
    'assistant',
    /^((teaching )?assistant|ta|tutora?|non-editing teacher|ayudante|auxiliar|jtp|profesora? sin permiso de edición)$/,
  ],
] as const;
/** Canvas adds these two rows to a gradebook. */
const POINTS_POSSIBLE = /^(points possible|puntos posibles)$/i;
const TEST_STUDENT = /^(student, test|test student|(de )?prueba, estudiante( de)?)$/i;
/** The label of a spreadsheet's summary row, which is also a valid user name. */
const SUMMARY = /^((sub)?total(e?s)?|average|promedio)$/i;
/** A number with thousands separators or an exponent, as a spreadsheet formats a student number. */
const FORMATTED_NUMBER = /^\d{1,3}([.,]\d{3})+([.,]\d+)?$|^\d([.,]\d+)?e\+\d+$/;
/** What pandas, R and SQL write for a missing value. In lower case, each is a valid user name. */
const MISSING = /^(NaN|NA|NULL)$/;
const TEAM_WORD = /^(team|equipo|group|grupo)\b/i;

export async function readRoster(
  file: string,
  options: RosterOptions = {},
): Promise<{ entries: RosterEntry[]; notices: Localizable[]; headers: string[] }> {
  const bytes = Buffer.from(file, 'base64');
  const { rows, noticeTexts: notices, headers } = await readRosterTable(bytes, options);
  // UTF-16 and workbooks have zero bytes. Their names, like those in UTF-8, are read exactly.
  if (!isUtf8(bytes) && !bytes.includes(0)) requireLegibleNames(rows);
  const entries = rows.flatMap((row, index) => {
    if (isPerson(row, rows[index + 1])) return entryOf(row, options);
    notices.push(msg`line ${row.line} is not a person, and is left out`);
    return [];
  });
  return { entries, notices, headers };
}

function isPerson({ cells }: TableRow<RosterColumn>, next?: TableRow<RosterColumn>): boolean {
  const student = cells.student?.text ?? '';
  if (POINTS_POSSIBLE.test(student) || TEST_STUDENT.test(student)) return false;
  // Above the points, Canvas says how each assignment's marks are posted, in the teacher's language.
  if (Object.keys(cells).length === 0 && POINTS_POSSIBLE.test(next?.cells.student?.text ?? '')) return false;
  return !(Object.keys(cells).length === 1 && SUMMARY.test(cells.username?.text ?? ''));
}

/** Programs that hold a column as decimal numbers save 10234 as `10234.0` or `10234,00`. `10.000` is ambiguous. */
const withoutZeroFraction = (text: string): string =>
  FORMATTED_NUMBER.test(text) ? text : text.replace(/^(\d+)[.,]0+$/, '$1');

/** Moodle lists all of a person's groups in one cell. If just one of them is named as a team, that is the team. */
function teamOf(groups: string): string {
  const [team, other] = groups.split(', ').filter((group) => TEAM_WORD.test(group));
  return team !== undefined && other === undefined ? team : groups;
}

function entryOf(
  { line, cells, fault: rowFault }: TableRow<RosterColumn>,
  { hasStaff }: RosterOptions,
): RosterEntry {
  let fault: RosterEntry['fault'] = null;
  const refuse = (column: RosterColumn | null, message: Localizable, hint?: Localizable): void => {
    const error = new DrvsError('InvalidInput', message, { hint });
    fault ??= { error, column: (column && cells[column]?.column) ?? null };
  };
  const check = (column: RosterColumn, schema: z.ZodType, text: string | null, hint?: Localizable): void => {
    const issue = text === null ? undefined : schema.safeParse(text).error?.issues[0];
    if (issue) refuse(column, msg`"${text}" is not valid: ${issueText(issue)}`, hint);
  };
  if (rowFault) refuse(null, rowFault.texts.message, rowFault.texts.hint);

  const names = cells.fullName ? [cells.fullName] : [cells.givenName, cells.surname];
  if (!names.some(Boolean)) names.push(cells.student);
  const displayName =
    names
      .map((cell) => cell?.text ?? '')
      .join(' ')
      .replace(/\s+/g, ' ')
      .trim()
      .normalize() || null;
  const address =
    cells.email ??
    (/login id$/i.test(cells.username?.column ?? '') && cells.username!.text.includes('@')
      ? cells.username
      : undefined);
  // Of several addresses, the first.
  const email = address?.text.toLowerCase().replace(/^([^\s,;]+@[^\s,;]+)[\s,;]+\S+@.*/s, '$1') ?? null;
  const name = withoutZeroFraction(cells.username?.text.toLowerCase() ?? email ?? '');
  const word = cells.role?.text.toLowerCase().normalize() ?? 'member';
  const staff = hasStaff ? STAFF_WORDS.find(([, pattern]) => pattern.test(word))?.[0] : undefined;
  const role = staff ? 'member' : (ROLE_WORDS.get(word) ?? null);

  check('email', Email, email);
  if (name === '') refuse(null, 'the row has neither a user name nor an e-mail address', 'Give one of them.');
  if (FORMATTED_NUMBER.test(name))
    refuse(
      'username',
      msg`"${cells.username?.text}" is a formatted number, not a user name`,
      msg`Format the column as text, with all digits and no separators.`,
    );
  if (MISSING.test(cells.username?.text ?? ''))
    refuse(
      'username',
      msg`"${cells.username?.text}" stands for a missing value`,
      msg`Give the user name, in lower case.`,
    );
  const suggestion = suggestName(name.split('@')[0]!);
  check(
    cells.username ? 'username' : 'email',
    UserName,
    name,
    suggestion && msg`Give the user name ${suggestion}.`,
  );
  check(cells.fullName ? 'fullName' : 'givenName', DisplayName, displayName);
  if (role === null)
    refuse(
      'role',
      msg`"${cells.role?.text}" is not a role`,
      hasStaff ? 'Write student, teacher or assistant.' : 'Write member, auditor or tenant-admin.',
    );
  const team = cells.team
    ? teamOf(withoutZeroFraction(cells.team.text).replace(/\s+/g, ' ').normalize())
    : null;
  check('team', TeamName, team);
  return { line, name, displayName, email, role, team, fault, ...(staff && { staff }) };
}
