import { posix } from 'node:path';
import { AssignmentView, type MarkView } from '@drvs/contracts';
import { Command } from 'commander';
import { usage } from '../failure.js';
import { formatInstant, parseEndTime } from '../quantities.js';
import { Shell } from '../shell.js';
import { archiveName, batchOf, download, outcomeOf } from './course-files.js';
import { COURSE } from './course-roster.js';

const renderAssignment = ({ name, path, dueAt }: AssignmentView): string =>
  `${name}: ${path} is copied ${formatInstant(dueAt)}\n`;

export function registerAssignment(program: Command, shell: Shell): void {
  const assignments = program
    .command('assignment')
    .description("manage a course's deadlines, and the copies that are taken at them");
  const command = (name: string, description: string): Command =>
    assignments.command(name).description(description).argument('<course>', COURSE).argument('<assignment>');

  command('create', "hand out files, and copy each person's folder at the deadline")
    .argument('[files...]', 'handed out into the folder')
    .requiredOption('--due <time>', 'the deadline', parseEndTime)
    .option('--folder <path>', 'in each DRVM (default: /home/ASSIGNMENT)')
    .action(
      async (
        course: string,
        name: string,
        files: string[],
        { due, folder }: { due: string; folder?: string },
      ) => {
        const path = folder ?? `/home/${name}`;
        const batch = batchOf(files, posix.basename(path));
        const made = await shell.api.post('/courses/{course}/assignments', {
          course,
          body: { name, path, dueAt: due },
        });
        if (files.length > 0)
          await shell.api.post('/courses/{course}/hand-outs', {
            course,
            query: { path },
            bytes: () => batch,
          });
        const delivery =
          files.length > 0 ? `the files are being delivered; see \`drvs course hand-outs ${course}\`\n` : '';
        shell.result(made, () => renderAssignment(made) + delivery);
      },
    );

  assignments
    .command('list')
    .alias('ls')
    .description('list the assignments of a course')
    .argument('<course>', COURSE)
    .action(async (course: string) =>
      shell.table(
        (await shell.api.get('/courses/{course}/assignments', { course })).items,
        'no assignments',
        {
          NAME: 'name',
          FOLDER: 'path',
          DUE: ({ dueAt }) => formatInstant(dueAt),
          COPIES: 'copies',
          CHANGED: 'changed',
        },
      ),
    );

  command('show', "show each person's deadline, and who has changed anything").action(
    async (course: string, assignment: string) =>
      shell.table(
        (
          await shell.api.get('/courses/{course}/assignments/{assignment}/submissions', {
            course,
            assignment,
          })
        ).items,
        'the course has no students',
        {
          FOLDER: 'folder',
          DUE: ({ dueAt }) => formatInstant(dueAt),
          COPY: ({ isPending, copy }) => (isPending ? 'pending' : outcomeOf(copy)),
          FILES: ({ copy }) => String(copy?.files ?? '-'),
          CHANGED: ({ copy }) => String(copy?.changed ?? '-'),
          FEEDBACK: ({ feedback }) => feedback?.at ?? '-',
          PEOPLE: ({ users }) => users.join(', ') || '-',
          DETAIL: ({ copy }) => copy?.detail ?? '',
        },
      ),
  );

  command(
    'extend',
    'move the deadline for one person and their team, or for all whose copy has no feedback yet',
  )
    .argument('[user]')
    .requiredOption('--due <time>', 'the new deadline', parseEndTime)
    .action(
      async (
        course: string,
        assignment: string,
        user: string | undefined,
        { due: dueAt }: { due: string },
      ) => {
        const view = await shell.api.put('/courses/{course}/assignments/{assignment}/deadline', {
          course,
          assignment,
          body: { dueAt, user },
        });
        shell.result(view, () =>
          renderAssignment({ ...view, dueAt, name: user ? `${view.name}, for ${user}` : view.name }),
        );
        if (user !== undefined || shell.isJson) return;
        const { items } = await shell.api.get('/courses/{course}/assignments/{assignment}/submissions', {
          course,
          assignment,
        });
        const kept = items.filter((each) => each.dueAt < view.dueAt).map(({ folder }) => folder);
        if (kept.length > 0)
          shell.note(
            `these copies have feedback, and stay unless you extend them by name: ${kept.join(', ')}`,
          );
      },
    );

  command('collect', 'download the copies as one zip archive')
    .option('-o, --output <file>', 'a new file for the archive (default: ASSIGNMENT.zip)')
    .action(async (course: string, assignment: string, { output }: { output?: string }) => {
      const file = output ?? archiveName(assignment);
      const { items } = await shell.api.get('/courses/{course}/assignments/{assignment}/submissions', {
        course,
        assignment,
      });
      await download(shell, file, () =>
        shell.api.open('get', '/courses/{course}/assignments/{assignment}/archive', { course, assignment }),
      );
      const outcomes = items.map(({ isPending, copy }) => (isPending ? 'pending' : outcomeOf(copy)));
      shell.result(
        { file, items },
        () =>
          `${file}: ${[...new Set(outcomes)].map((outcome) => `${outcomes.filter((each) => each === outcome).length} ${outcome}`).join(', ')}\n`,
      );
    });

  command(
    'return',
    "return a comment, a mark and files; a student's go to /home/feedback/ASSIGNMENT, and a team's to its receipts",
  )
    .argument('<user>', "a user's name, or the folder of a team; user:NAME or folder:NAME if it is both")
    .argument('[files...]')
    .option('-m, --comment <text>', 'replaces the earlier comment')
    .option(
      '--mark <score/highest>',
      'such as 7.5/10, or none; it also goes to a linked gradebook',
      parseMark,
    )
    .action(
      async (
        course: string,
        assignment: string,
        user: string,
        files: string[],
        { comment, mark }: { comment?: string; mark?: MarkChange },
      ) => {
        if (files.length === 0 && comment === undefined && !mark)
          throw usage('give files, --comment or --mark');
        const [route, to] = [
          '/courses/{course}/assignments/{assignment}/feedback/{user}',
          { course, assignment, user },
        ] as const;
        const batch = batchOf(files);
        if (files.length > 0) await shell.api.post(`${route}/files`, { ...to, bytes: () => batch });
        shell.result(
          await shell.api.put(route, { ...to, body: { comment, ...mark } }),
          (feedback) =>
            `${user} has the feedback${feedback.files.length > 0 ? `, with ${feedback.files.length} files in ${feedback.folder}` : ''}${feedback.attachments.length > 0 ? `, with ${feedback.attachments.length} attached files` : ''}\n`,
        );
      },
    );

  assignments
    .command('receipts')
    .description('list your own submissions, with their feedback')
    .option('--download', 'also save the files that were returned to your teams, as zip archives')
    .action(async (options: { download?: boolean }) => {
      const { items } = await shell.api.get('/receipts');
      for (const { course, assignment, assignmentId, feedback } of options.download ? items : []) {
        if (!feedback?.attachments.length) continue;
        const file = archiveName(`${course}-${assignment}-feedback`);
        await download(shell, file, () =>
          shell.api.open('get', '/receipts/{assignment}/attachments', { assignment: assignmentId }),
        );
        if (!shell.isJson) shell.note(`saved ${file}`);
      }
      shell.table(items, 'no deadline of yours has passed', {
        COURSE: 'course',
        ASSIGNMENT: 'assignment',
        COPIED: ({ copy }) => copy?.at ?? 'pending',
        FILES: ({ copy }) => String(copy?.files ?? '-'),
        RETURNED: ({ feedback }) =>
          feedback?.attachments.length
            ? 'files (--download)'
            : feedback?.files.length
              ? feedback.folder
              : '-',
        MARK: ({ feedback }) => (feedback?.mark ? `${feedback.mark.score}/${feedback.mark.outOf}` : '-'),
        COMMENT: ({ feedback }) => feedback?.comment ?? '',
      });
    });

  command('delete', 'delete an assignment with its copies')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (course: string, assignment: string, { yes }: { yes?: boolean }) => {
      await shell.confirm(`Delete ${assignment} with all its copies?`, yes);
      await shell.api.delete('/courses/{course}/assignments/{assignment}', { course, assignment });
      shell.result({ name: assignment }, () => `${assignment} deleted\n`);
    });
}

type MarkChange = { mark: MarkView } | { removeMark: true };

function parseMark(text: string): MarkChange {
  if (text === 'none') return { removeMark: true };
  const match = /^(\d+(?:\.\d+)?)\/(\d+(?:\.\d+)?)$/.exec(text.replace(/,(\d\d?)\b/g, '.$1'));
  if (!match)
    throw usage(
      `${text} is not a mark`,
      'Give the score and the highest possible one, such as 7.5/10, or none.',
    );
  return { mark: { score: Number(match[1]), outOf: Number(match[2]) } };
}
