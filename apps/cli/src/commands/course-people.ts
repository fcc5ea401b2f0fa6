import { StaffRole } from '@drvs/contracts';
import { type Command, Option } from 'commander';
import { Shell } from '../shell.js';
import { COURSE } from './course-roster.js';

export function registerCoursePeople(courses: Command, shell: Shell): void {
  courses
    .command('staff')
    .description('list the teachers and assistants of a course, or add a user of its department')
    .argument('<course>', COURSE)
    .argument('[user]')
    .addOption(
      new Option('--role <role>', 'of the user').choices(['teacher', 'assistant']).default('assistant'),
    )
    .action(async (course: string, user: string | undefined, body: { role: StaffRole }) => {
      const { items } = await (user === undefined
        ? shell.api.get('/courses/{course}/staff', { course })
        : shell.api.put('/courses/{course}/staff/{user}', { course, user, body }));
      shell.table(items, 'no teachers or assistants', {
        USER: 'user',
        'DISPLAY NAME': 'displayName',
        ROLE: 'role',
      });
    });

  courses
    .command('remove-person')
    .description('remove a student, a teacher or an assistant from a course; no file is deleted')
    .argument('<course>', COURSE)
    .argument('<user>')
    .action(async (course: string, user: string) => {
      await shell.api.delete('/courses/{course}/members/{user}', { course, user });
      shell.result({ user }, () => `${user} removed from ${course}\n`);
    });
}
