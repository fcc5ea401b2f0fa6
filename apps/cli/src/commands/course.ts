import type { CourseMemberView, CourseView } from '@drvs/contracts';
import { parseDurationSeconds } from '@drvs/input';
import { type Command, Option } from 'commander';
import { usage } from '../failure.js';
import { renderFacts, renderTable } from '../output/table.js';
import { formatInstant, formatMs, parseEndTime } from '../quantities.js';
import type { Shell } from '../shell.js';
import { registerCourseFiles } from './course-files.js';
import { registerCoursePeople } from './course-people.js';
import { registerCourseQuota } from './course-quota.js';
import { COURSE, registerCourseRoster } from './course-roster.js';
import { registerCourseSoftware } from './environment.js';

export function registerCourse(program: Command, shell: Shell): void {
  const course = program
    .command('course')
    .description('manage courses: the people of a roster, with a private DRVM for each person or team');
  registerCourseRoster(course, shell);

  course
    .command('list')
    .alias('ls')
    .description('list courses')
    .action(async () => {
      shell.table(
        await shell.api.list('/courses'),
        'no courses; create one with `drvs course create NAME --template TEMPLATE --roster FILE`',
        {
          NAME: 'name',
          DEPARTMENT: 'tenant',
          STATE: 'state',
          PEOPLE: 'people',
          DRVMS: 'drvms',
          RUNNING: 'running',
          END: 'endsAt',
        },
      );
    });

  course
    .command('show')
    .description('show a course, its people, their DRVMs and their invitations')
    .argument('<course>', COURSE)
    .action(async (name: string) => {
      const view = await shell.api.get('/courses/{course}', { course: name });
      const { items: members } = await shell.api.get('/courses/{course}/members', { course: name });
      shell.result({ ...view, members }, () => `${renderCourse(view)}\n${renderMembers(members)}`);
    });

  registerCoursePeople(course, shell);
  registerCourseFiles(course, shell);
  registerCourseSoftware(course, shell);
  registerCourseQuota(course, shell);

  course
    .command('extend')
    .description('move the end of a course and of its leases; this also reopens a course that has ended')
    .argument('<course>', COURSE)
    .option('--until <time>', 'the new end', parseEndTime)
    .addOption(
      new Option('--by <duration>', 'extend it by this duration, such as 14d')
        .argParser(parseDurationSeconds)
        .conflicts('until'),
    )
    .action(async (name: string, { until, by }: { until?: string; by?: number }) => {
      if ((until ?? by) === undefined) throw usage('give the new end: --by 14d, or --until TIME');
      const body = { endsAt: until, bySeconds: by };
      shell.result(await shell.api.post('/courses/{course}/extend', { course: name, body }), renderCourse);
    });

  course
    .command('end')
    .description('stop the DRVMs of a course now, and delete them after the keep period')
    .argument('<course>', COURSE)
    .option(
      '--keep <duration>',
      "how long to keep their files, at least 1d (default: the course's)",
      parseDurationSeconds,
    )
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (name: string, { keep, yes }: { keep?: number; yes?: boolean }) => {
      const { drvms, keepSeconds } = await shell.api.get('/courses/{course}', { course: name });
      const period = formatMs((keep ?? keepSeconds) * 1000);
      await shell.confirm(`Stop the ${drvms} DRVMs of ${name}, and delete their files in ${period}?`, yes);
      const body = { keepSeconds: keep };
      shell.result(await shell.api.post('/courses/{course}/end', { course: name, body }), renderCourse);
    });

  course
    .command('delete')
    .description('delete a course that has no DRVMs left, with its hand-outs; its people and group are kept')
    .argument('<course>', COURSE)
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (name: string, { yes }: { yes?: boolean }) => {
      await shell.confirm(`Delete the course ${name} and its hand-outs?`, yes);
      await shell.api.delete('/courses/{course}', { course: name });
      shell.result({ name }, () => `${name} deleted\n`);
    });
}

const renderCourse = (course: CourseView): string =>
  renderFacts([
    ['Name', course.name],
    ['Department', course.tenant],
    ['Template', course.template],
    ['Group', course.group],
    ['State', course.state],
    ['End', course.endsAt ? formatInstant(course.endsAt) : 'none'],
    ['Files until', course.deletesAt && formatInstant(course.deletesAt)],
    ['People', `${course.people}, of whom ${course.accepted} can sign in`],
    ['DRVMs', `${course.drvms}, of which ${course.running} are running`],
  ]);

const renderMembers = (members: readonly CourseMemberView[]): string =>
  renderTable(
    ['USER', 'DISPLAY NAME', 'TEAM', 'DRVM', 'STATE', 'INVITATION', 'COLLECTED'],
    members.map(({ user, displayName, team, drvm, drvmState, invitation, invitationError, collection }) =>
      [
        user,
        displayName,
        team,
        drvm,
        drvmState,
        invitationError ? `not delivered: ${invitationError}` : invitation,
        collection?.outcome,
      ].map((cell) => cell || '-'),
    ),
  );
