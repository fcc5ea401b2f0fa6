/** Who reaches a service: through the private network, the gateway and SSH. */
import { DrvsError, msg, type Project, type StoredAccount } from '@drvs/contracts';
import { isReachable } from '../../../supervisor/interactive/listening.js';
import type { ServiceHosts } from '../../../supervisor/primary/kind.js';
import { treeOf } from '../accounting/project-index.js';
import { isMember } from '../accounting/projects.js';
import type { JobDeps } from '../job-deps.js';
import type { Job, Submission } from '../records/job-record.js';
import { tasksOf } from '../running/job-tasks.js';

type AccessDeps = JobDeps<'people' | 'spec' | 'table'>;

export const sharedProjectOf = (deps: AccessDeps, { service }: Submission): Project | undefined =>
  treeOf(deps).withKey(service?.projectKey);

/** People who share an account are not told apart. Managers have no access of their own. */
export function mayReach(deps: AccessDeps, submission: Submission, user: string): boolean {
  const { table } = deps.people;
  if (table === undefined) return true;
  const account = table.named(user);
  if (account === undefined) return false;
  return account.uid === submission.owner?.uid || clientUidsOf(deps, submission).includes(account.uid);
}

/** Each change of the routes asks for the members. Projects and lists of accounts are replaced, and never changed. */
const memberUids = new WeakMap<Project, { accounts: readonly StoredAccount[]; uids: number[] }>();

function clientUidsOf(deps: AccessDeps, submission: Submission): number[] {
  const project = sharedProjectOf(deps, submission);
  const accounts = deps.people.table?.all;
  if (project === undefined || accounts === undefined) return [];
  if (memberUids.get(project)?.accounts !== accounts) {
    const members = accounts.filter(
      ({ name, personId }) => personId !== null && isMember(deps, project, { user: name }),
    );
    memberUids.set(project, { accounts, uids: members.map(({ uid }) => uid) });
  }
  return memberUids.get(project)!.uids;
}

export function serviceHostsOf(getDeps: () => AccessDeps): ServiceHosts {
  const serverOf = (deps: AccessDeps, job: Job) => {
    const [task] = tasksOf(deps.table, job);
    const { port } = deps.jobs.table.submissionOf(job).service!;
    return task && isReachable(task) ? { task, port } : undefined;
  };
  const reachableBy = (deps: AccessDeps, user: string, isWanted: (job: Job) => boolean): Job | undefined =>
    deps.jobs.table
      .services()
      .find((job) => isWanted(job) && mayReach(deps, deps.jobs.table.submissionOf(job), user));
  return {
    clientUidsOf({ record }) {
      const deps = getDeps();
      const job = deps.jobs.table.find(record.job!);
      return job ? clientUidsOf(deps, deps.jobs.table.submissionOf(job)) : [];
    },
    serverAt(user, host) {
      const deps = getDeps();
      const job = reachableBy(
        deps,
        user,
        (each) => deps.jobs.table.submissionOf(each).service!.name === host,
      );
      return job && serverOf(deps, job);
    },
    webServerOf(user, id) {
      const deps = getDeps();
      const job = reachableBy(deps, user, (each) => each.id === id);
      if (job === undefined)
        throw new DrvsError('NotAllowed', 'this service was removed, or is not shared with you', {
          hint: 'Its owner can share it with one of your projects.',
        });
      const { name, port } = deps.jobs.table.submissionOf(job).service!;
      if (port === undefined)
        throw new DrvsError('StateConflict', msg`the service ${name} has no port for the gateway`, {
          hint: 'Remove it, and add it again with its port.',
        });
      const server = serverOf(deps, job);
      if (server) return { ...server, port };
      throw new DrvsError('NotFound', msg`the service ${name} is not running`, {
        hint: '`drvs service show` says why.',
      });
    },
  };
}
