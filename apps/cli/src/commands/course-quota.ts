import type { CourseQuotaView } from '@drvs/contracts';
import type { Command } from 'commander';
import { usage } from '../failure.js';
import type { Shell } from '../shell.js';
import { parseCount } from './runs.js';

const ROUTE = '/course-quotas/{user}';

export function registerCourseQuota(courses: Command, shell: Shell): void {
  courses
    .command('quota')
    .description('let a member create courses; without arguments, list those who may')
    .argument('[user]')
    .argument('[drvms]', 'how many DRVMs their courses may have together, or off')
    .action(async (user: string | undefined, drvms: string | undefined) =>
      shell.table((await quotasAfter(shell, user, drvms)).items, 'no member may create courses', {
        USER: 'user',
        DEPARTMENT: 'tenant',
        DRVMS: (quota) => `${quota.used} of ${quota.drvms}`,
      }),
    );
}

function quotasAfter(shell: Shell, user?: string, drvms?: string): Promise<{ items: CourseQuotaView[] }> {
  if (user === undefined) return shell.api.get('/course-quotas');
  if (drvms === undefined)
    throw usage('a number of DRVMs is required, or off', `For instance: drvs course quota ${user} 60`);
  if (drvms === 'off') return shell.api.delete(ROUTE, { user });
  return shell.api.put(ROUTE, { user, body: { drvms: parseCount(drvms) } });
}
