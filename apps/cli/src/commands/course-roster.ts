import { accessSync, constants, existsSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import {
  type CourseImportView,
  type CourseInvitationsView,
  type CourseRowView,
  MAX_TABLE_BYTES,
} from '@drvs/contracts';
import { parseDurationSeconds } from '@drvs/input';
import { type Command, Option } from 'commander';
import { sleep } from '../api/client.js';
import { Failure, usage } from '../failure.js';
import { readInputFile } from '../input-file.js';
import { faultsOf } from '../output/import-report.js';
import { onOneLine, renderTable } from '../output/table.js';
import { formatInstant, parseEndTime } from '../quantities.js';
import type { Shell } from '../shell.js';

export const COURSE = 'its name, or DEPARTMENT~NAME';
const POLL_MS = 1_000;

interface InvitationOptions {
  mail?: boolean;
  language?: 'en' | 'es';
  /** False with --no-invitations. */
  invitations?: string | false;
}

interface RosterOptions extends InvitationOptions {
  roster: string;
  column?: Record<string, string>;
  removeAbsent?: boolean;
  keepAbsent?: boolean;
  dryRun?: boolean;
  yes?: boolean;
  wait: boolean;
}

interface CreateOptions extends RosterOptions {
  template: string;
  tenant?: string;
  teams?: boolean;
  until?: string;
  keep?: number;
}

type Absent = 'remove' | 'keep';
type Sync = {
  file: string;
  invite: 'links' | 'mail' | 'none';
  language?: 'en' | 'es';
  absent?: Absent;
  dryRun: boolean;
};

function parseColumn(text: string, before: Record<string, string> = {}): Record<string, string> {
  const at = text.indexOf('=');
  if (at < 1) throw usage(`${text} is not NAME=HEADER`, 'For instance: --column email=Contacto');
  return { ...before, [text.slice(0, at)]: text.slice(at + 1) };
}

const withInvitationOptions = (command: Command): Command =>
  command
    .option('--invitations <file>', 'write the links to this new CSV file (default: COURSE-invitations.csv)')
    .option('--mail', 'send the links by mail; those of people without an address go to the file')
    .addOption(new Option('--language <language>', 'of the mail (default: en)').choices(['en', 'es']));

const withRosterOptions = (command: Command): Command =>
  withInvitationOptions(
    command.requiredOption(
      '--roster <file>',
      'a CSV, xlsx or ods file, or a list of e-mail addresses (- for standard input)',
    ),
  )
    .option(
      '--column <name=header>',
      'the header of username, email, fullName, givenName, surname, role or team (repeatable)',
      parseColumn,
    )
    .option('--no-invitations', 'invite nobody, for instance with single sign-on')
    .addOption(
      new Option(
        '--remove-absent',
        'remove the students whom the roster lacks; no file is deleted',
      ).conflicts('keepAbsent'),
    )
    .option('--keep-absent', 'keep the students whom the roster lacks, with their access')
    .option('--dry-run', 'show what would change, and change nothing')
    .option('--no-wait', 'do not wait until the DRVMs have been created')
    .option('-y, --yes', 'do not show the preview and ask for confirmation');

export function registerCourseRoster(course: Command, shell: Shell): void {
  withRosterOptions(
    course
      .command('create')
      .description('create a course: its people, their group, their DRVMs and their invitations')
      .argument('<name>')
      .requiredOption('--template <template>', 'the template of its DRVMs')
      .option('--tenant <department>', "the department (default: your own, or the template's)")
      .option('--teams', "one DRVM for each team in the roster's column `team` or `group`")
      .option('--until <time>', "its end (default: that of the template's lease)", parseEndTime)
      .option('--keep <duration>', 'how long to keep its files after the end', parseDurationSeconds),
  ).action((name: string, options: CreateOptions) => {
    const { template, tenant, teams: perTeam, until: endsAt, keep: keepSeconds } = options;
    const terms = { name, template, tenant, perTeam, endsAt, keepSeconds };
    return importRoster(shell, name, options, (sync) =>
      shell.api.post('/courses', { body: { ...terms, ...sync } }),
    );
  });

  withRosterOptions(
    course
      .command('sync')
      .description(
        "update a course's people and teams from a roster, or finish an import that was cut off; no file is deleted",
      )
      .argument('<course>', COURSE),
  ).action((name: string, options: RosterOptions) =>
    importRoster(shell, name, options, (body) =>
      shell.api.post('/courses/{course}/sync', { course: name, body }),
    ),
  );

  withInvitationOptions(
    course
      .command('invite')
      .description('issue new links to people who have neither a password nor a valid link')
      .argument('<course>', COURSE)
      .argument('[users...]', 'only these people, whose links are replaced')
      .option('--all', 'also replace the links that are still valid'),
  ).action(async (name: string, users: string[], options: InvitationOptions & { all?: boolean }) => {
    const { mail, language, all } = options;
    const file = invitationFile(name, options);
    const body = { mail, language, all, users: users.length === 0 ? undefined : users };
    const invitations = await shell.api.post('/courses/{course}/invitations', { course: name, body });
    shell.result(invitations.items, () => '');
    if (invitations.items.length === 0 && !invitations.withheld?.length)
      printNotice(shell, 'nobody needs an invitation');
    saveInvitations(shell, name, file, invitations);
  });
}

async function importRoster(
  shell: Shell,
  name: string,
  options: RosterOptions,
  send: (sync: Sync) => Promise<CourseImportView>,
): Promise<void> {
  const { roster, mail, language, invitations, dryRun = false, yes } = options;
  if (mail && invitations === false) throw usage('--mail and --no-invitations contradict each other');
  const target = dryRun ? null : invitationFile(name, options);
  const file = (await readInputFile(shell, roster, MAX_TABLE_BYTES)).toString('base64');
  const sync = {
    file,
    columns: options.column,
    language,
    invite: invitations === false ? 'none' : mail ? 'mail' : 'links',
  } as const;
  const isAsked = !dryRun && !yes && shell.stdin.isTTY && shell.stderr.isTTY;
  let absent: Absent | undefined = options.removeAbsent ? 'remove' : options.keepAbsent ? 'keep' : undefined;
  if (isAsked) {
    const preview = await send({ ...sync, dryRun: true });
    shell.note(render(preview, true, absent));
    if (preview.absent.length > 0) absent ??= await askAboutAbsent(shell);
    await shell.confirm('Import this roster?', false);
  }
  const report = await send({ ...sync, absent, dryRun });
  shell.result(report, () => render(report, !isAsked, absent));
  saveInvitations(shell, name, target, report.invitations);
  if (!dryRun && options.wait) await awaitDrvms(shell, report);
  const refused = report.rows.filter(({ error }) => error !== null).length;
  if (refused === 0) return;
  throw new Failure('OperationFailed', `${refused} of ${report.rows.length} rows were rejected`, {
    hint: 'The other rows are unaffected. Remove the cause and repeat the command with the whole file.',
  });
}

async function askAboutAbsent(shell: Shell): Promise<Absent> {
  for (;;) {
    const reply = await shell.ask(
      'Remove them from the course, or keep them? No file is deleted. [remove/keep] ',
    );
    const choice = (['remove', 'keep'] as const).find(
      (each) => reply && each.startsWith(reply.toLowerCase()),
    );
    if (choice) return choice;
  }
}

/** @throws Failure if a creation failed, which leaves its people without a DRVM */
async function awaitDrvms(shell: Shell, { course, rows }: CourseImportView): Promise<void> {
  const users = new Set(rows.filter(({ isNewDrvm }) => isNewDrvm).map(({ name }) => name));
  if (course === null || users.size === 0) return;
  const progress = shell.progress();
  for (; ; await sleep(POLL_MS)) {
    const { items } = await shell.api.get('/courses/{course}/members', { course: course.id });
    const members = items.filter(({ user }) => users.has(user));
    const left = members.filter(({ drvmState }) => drvmState === 'creating').length;
    progress.show('creating the DRVMs', 1 - left / users.size);
    if (left > 0) continue;
    progress.clear();
    const without = members.filter(({ drvm }) => drvm === null).map(({ user }) => user);
    if (without.length === 0) return;
    throw new Failure('OperationFailed', `no DRVM was created for ${without.join(', ')}`, {
      hint: '`drvs op list` has the reason. Remove it and repeat the command.',
    });
  }
}

function render(
  { rows, absent, notices, each, endsAt, atOnce }: CourseImportView,
  withRows: boolean,
  choice: Absent | undefined,
): string {
  const count = (isCounted: (row: CourseRowView) => boolean): number => rows.filter(isCounted).length;
  const drvms = new Set(rows.filter(({ isNewDrvm }) => isNewDrvm).map(({ drvm }) => drvm)).size;
  const table = renderTable(
    ['LINE', 'USER', 'DISPLAY NAME', 'E-MAIL', 'ROLE', 'TEAM', 'DRVM', 'OUTCOME'],
    rows.map(({ line, name, displayName, email, role, staff, team, drvm, outcome }) =>
      [String(line), name, displayName, email, staff ?? role, team, drvm, outcome].map((cell) => cell || '-'),
    ),
  );
  const lines = [
    ...faultsOf(rows),
    ...notices.map((notice) => `notice: ${onOneLine(notice)}`),
    ...(absent.length === 0
      ? []
      : [
          `not in this file${choice ? `, and ${{ remove: 'removed', keep: 'kept' }[choice]}` : ''}: ${absent.join(', ')}`,
        ]),
    `new users: ${count(({ isNewUser }) => isNewUser)}; ` +
      `new DRVMs: ${drvms}, each with ${each.cpu} vCPU, ${each.memoryMiB} MiB of memory and ${each.diskGiB} GiB of disk`,
    `DRVMs that can run at once: ${atOnce}; further starts wait in line`,
    ...(endsAt === null ? [] : [`the course ends ${formatInstant(endsAt)}`]),
  ];
  return `${withRows ? `${table}\n` : ''}${lines.join('\n')}\n`;
}

/** Chosen before any link is issued, since a link is shown only once. Null if nobody is invited. */
function invitationFile(course: string, { invitations }: InvitationOptions): string | null {
  if (invitations === false) return null;
  if (invitations !== undefined && existsSync(invitations))
    throw usage(`${invitations} exists, and may hold links that are still valid`, 'Name a new file.');
  let file = invitations;
  for (let number = 1; file === undefined || existsSync(file); number++)
    file = `${course.replace(/[^\w-]/g, '-')}-invitations${number === 1 ? '' : `-${number}`}.csv`;
  try {
    accessSync(dirname(file), constants.W_OK);
  } catch (error) {
    throw usage(
      `${file} cannot be written (${(error as NodeJS.ErrnoException).code})`,
      'Name another with --invitations.',
    );
  }
  return file;
}

function saveInvitations(
  shell: Shell,
  course: string,
  file: string | null,
  { items, csv, withheld = [] }: CourseInvitationsView,
): void {
  if (withheld.length > 0)
    printNotice(
      shell,
      `not invited, because you cannot change how they sign in: ${withheld.join(', ')}. Ask an administrator; a site account needs a supra-administrator.`,
    );
  const mailed = items.filter(({ mailedTo }) => mailedTo !== null).length;
  if (mailed > 0) printNotice(shell, `invitations queued for mail: ${mailed}`);
  if (csv === null || file === null) return;
  try {
    writeFileSync(file, csv, { flag: 'wx', mode: 0o600 });
  } catch (error) {
    throw new Failure('OperationFailed', `the invitations were not saved: ${(error as Error).message}`, {
      hint: `Issue them again: \`drvs course invite ${course} --all --invitations FILE\`.`,
    });
  }
  printNotice(
    shell,
    `invitation links in ${file}: ${items.length - mailed}. Each sets a password, so give it only to its person.`,
  );
}

const printNotice = (shell: Shell, notice: string): void =>
  shell.note(shell.isJson ? JSON.stringify({ notice }) : notice);
