/** Who may charge a project. */
import type { Project } from '@drvs/contracts';
import type { Parts } from '../../../supervisor/primary/parts.js';
import { JobError } from '../job-error.js';
import type { Submission } from '../records/job-record.js';
import { keyOf, treeOf } from './project-index.js';

type Submitter = Pick<Submission, 'user' | 'personId'>;
export type SpecDeps = Parts<'spec'>;
type MemberDeps = Parts<'spec' | 'people'>;

/** What Slurm's commands show as the account of a person without a project. */
export const ACCOUNT = 'root';

export const projectsOf = ({ spec }: SpecDeps): Project[] => spec().linux?.projects ?? [];

/** A shell of a shared account carries no id. */
export function isMember(
  { spec, people }: MemberDeps,
  { members, department }: Pick<Project, 'members' | 'department'>,
  { user, personId }: Submitter,
): boolean {
  if (department && people.departmentOf(user) === (department.isOwner ? undefined : department.id))
    return true;
  const id = personId ?? people.idOf(user, undefined);
  const field = spec().linux?.accounts === 'site' ? 'siteAccount' : 'name';
  return members.some((member) => (id ? member.id === id : member[field] === user));
}

/** The default comes first: the oldest, and a department's top project only for those who are in no other. */
export const ownProjectsOf = (deps: MemberDeps, person: Submitter): Project[] =>
  treeOf(deps)
    .candidatesFor(person.personId ?? deps.people.idOf(person.user, undefined), person.user)
    .filter((project) => isMember(deps, project, person))
    .sort((a, b) => Number(!!a.department) - Number(!!b.department));

/** A personal project holds its member's own limits and grants, so it takes all their jobs of its parent. */
const isPersonalIn = (asked: string, { name, parent = ACCOUNT, members }: Project): boolean =>
  parent === asked && name.startsWith(`${parent}.`) && members.length === 1;

/** These accounts, and the personal projects that take their jobs. */
export const withPersonalProjects = (deps: SpecDeps, accounts: readonly string[]): string[] => [
  ...accounts,
  ...projectsOf(deps).flatMap((project) =>
    accounts.some((each) => isPersonalIn(each, project)) ? project.name : [],
  ),
];

/** As in Slurm, names have no case, and a person's first project is their default. @throws JobError */
export function assignProject(
  deps: MemberDeps,
  submission: Submitter & Pick<Submission, 'account' | 'hasProject' | 'projectKeys'>,
): void {
  if (projectsOf(deps).length === 0) return;
  const projects = ownProjectsOf(deps, submission);
  const own = projects.map(({ name }) => name);
  const asked = submission.account?.toLowerCase() || own[0];
  if (asked === undefined || (asked === ACCOUNT && own.length === 0)) return;
  const name = projects.find((project) => isPersonalIn(asked, project))?.name ?? asked;
  if (!own.includes(name))
    throw new JobError('Invalid account or account/partition combination specified', {
      hint:
        own.length > 0
          ? `Your projects are ${own.join(', ')}. A manager of the DRVM can add you to another.`
          : 'You are in no project of this DRVM. Omit --account, or ask a manager to add you.',
    });
  Object.assign(submission, {
    account: name,
    hasProject: true,
    projectKeys: treeOf(deps).pathOf(name).map(keyOf),
  });
}
