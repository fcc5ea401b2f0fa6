/**
 * DRVS gives grants, shares and limits to projects. So a user whose own differ from their account's gets an account of their own
 * below it, `ACCOUNT.USER`, to which the queue charges their jobs of that account.
 */
import { MAX_PROJECT_DEPTH, MAX_PROJECTS, ProjectName } from '@drvs/contracts';
import type { Account, Association } from './account-tree.js';
import type { Source } from './source.js';

/** Of a user's limits, those that a project can have. Any limit of 0 on jobs bars the user. */
const LIMITS = ['maxjobs', 'grpjobs', 'grptres=cpu', 'grptres=gres/gpu'];
export const JOB_LIMITS = ['maxjobs', 'maxsubmitjobs', 'grpjobs', 'grpsubmitjobs'];

/** A user in one account. Slurm has an association for each partition that they are bound to. */
interface Person {
  readonly account: Account;
  readonly name: string;
  readonly associations: Association[];
  /** Those of all their associations. */
  readonly qos: ReadonlySet<string>;
  /** Empty if they may use all. */
  readonly partitions: string[];
}

/** Past the limit on projects, grants go before limits, and without any personal account a project gets what all its users have. */
export function withPersonalAccounts(source: Source, accounts: readonly Account[]): Account[] {
  const people = accounts.map((account) => peopleOf(source, account));
  const forGrants = withOwnGrants(people);
  const forLimits = new Set(
    people.flatMap((all) => all.filter((person) => hasOwnLimits(source, person, all))),
  );
  const taken = new Set(accounts.map(({ name }) => name));
  const isNameFree = (person: Person): boolean => {
    const name = accountNameOf(person);
    return ProjectName.safeParse(name).success && !taken.has(name) && Boolean(taken.add(name));
  };
  const wanted = [...forGrants.union(forLimits)].filter(
    (person) => person.account.path.length < MAX_PROJECT_DEPTH && isNameFree(person),
  );
  const chosen =
    [wanted, wanted.filter((person) => forGrants.has(person))].find(
      ({ length }) => accounts.length - 1 + length <= MAX_PROJECTS,
    ) ?? [];
  const moved = new Set(chosen.flatMap(({ associations }) => associations));
  return [
    ...accounts.map((account) => ({
      ...account,
      users: account.users.filter((user) => !moved.has(user)),
      personalUsers: account.users.filter((user) => moved.has(user)),
    })),
    ...chosen.map((person) => ({
      name: accountNameOf(person),
      // The limits of one of several associations hold only in its partition.
      entry: person.associations.length === 1 ? person.associations[0]!.entry : undefined,
      qos: person.qos,
      path: [accountNameOf(person), ...person.account.path],
      users: person.associations,
      isPersonal: true,
    })),
  ];
}

const accountNameOf = ({ account, name }: Person): string => `${account.name}.${name}`;

function peopleOf(source: Source, account: Account): Person[] {
  return [...Map.groupBy(account.users, ({ name }) => name)].map(([name, associations]) => {
    const partitions = associations.map(
      ({ entry }) => source.peek(entry, 'partition')?.value?.toLowerCase() ?? '',
    );
    return {
      account,
      name,
      associations,
      qos: associations.map(({ qos }) => qos).reduce((all, own) => all.intersection(own)),
      partitions: partitions.includes('') ? [] : partitions.sort(),
    };
  });
}

/** A grant covers a whole branch. So where one user has less than their account, the others in it and above it need their own. */
function withOwnGrants(people: readonly Person[][]): Set<Person> {
  const grantsOf = ({ qos, partitions }: Person): string => JSON.stringify([[...qos].sort(), partitions]);
  const differing = people.filter((all) => new Set(all.map(grantsOf)).size > 1).flat();
  const narrower = differing.filter(
    ({ account, qos, partitions }) => partitions.length > 0 || !qos.isSupersetOf(account.qos),
  );
  const split = new Set(narrower.flatMap(({ account }) => [account.name, ...account.path]));
  const wider = differing.filter(({ account, qos }) => !qos.isSubsetOf(account.qos));
  return new Set([...wider, ...people.flat().filter(({ account }) => split.has(account.name))]);
}

function hasOwnLimits(source: Source, { associations }: Person, all: readonly Person[]): boolean {
  if (associations.length > 1) return false;
  const textOf = (key: string, { entry } = associations[0]!): string => source.peek(entry, key)?.value ?? '';
  const shares = textOf('fairshare');
  return (
    LIMITS.some((key) => /^\d+$/.test(textOf(key))) ||
    JOB_LIMITS.some((key) => textOf(key) === '0') ||
    (/^\d{1,9}$/.test(shares) &&
      shares !== '1' &&
      all.some((other) => textOf('fairshare', other.associations[0]!) !== shares))
  );
}
