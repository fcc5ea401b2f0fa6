/** Maps accounts to projects, and the cluster's limits to those of the queue. */
import type { QueuePolicy } from '@drvs/contracts';
import type { Account, Association } from './account-tree.js';
import type { Entry } from './entry.js';
import { JOB_LIMITS } from './personal-accounts.js';
import type { Source } from './source.js';
import { count, least, minutes, namesIn, upTo } from './values.js';

/** A project with its people by name. */
export interface NamedProject {
  name: string;
  members: string[];
  coordinators?: string[];
  parent?: string;
  shares?: number;
  maxCpus?: number;
  maxGpus?: number;
  maxRunningJobs?: number;
  cpuHours?: number;
  gpuHours?: number;
}

const amount = upTo(1_000_000_000);
/** A dump has this number for `Fairshare=parent`. */
const SHARES_OF_PARENT = /^(parent|2147483647)$/i;

/** @param userOf the user of DRVS for a name in Slurm */
export function mapProjects(
  source: Source,
  accounts: readonly Account[],
  userOf: (name: string) => string | undefined,
): NamedProject[] {
  const coordinators = new Map<string, string[]>();
  for (const { name, entry } of accounts.flatMap(({ users }) => users)) {
    const setting = source.take(entry, 'coordinator');
    for (const account of namesIn(setting?.value)) coordinators.getOrInsert(account, []).push(name);
    if (namesIn(setting?.value).includes(accounts[0]!.name)) source.omit(setting, 'administrator');
  }
  const usersOf = (names: readonly string[]): string[] => [
    ...new Set(names.flatMap((name) => userOf(name) ?? [])),
  ];
  return defaultsFirst(source, accounts.slice(1)).map(
    ({ name, entry, path, users, personalUsers = [], isPersonal }) => ({
      name,
      parent: path[1],
      shares: sharesOf(source, entry),
      maxCpus: source.value(entry, 'grptres=cpu', amount),
      maxGpus: source.value(entry, 'grptres=gres/gpu', amount),
      maxRunningJobs: zeroLimitOf(source, entry)
        ? 0
        : least(
            source.value(entry, 'grpjobs', amount),
            isPersonal ? source.value(entry, 'maxjobs', count) : undefined,
          ),
      cpuHours: hoursOf(source, entry, 'grptresmins=cpu'),
      gpuHours: hoursOf(source, entry, 'grptresmins=gres/gpu'),
      // A barred user's own project runs no job, and keeps them from submitting without a project.
      members: usersOf(
        [...users, ...personalUsers]
          .filter((user) => (isPersonal && entry) || !isBarred(source, user))
          .map((user) => user.name),
      ),
      coordinators: usersOf(coordinators.get(name) ?? []),
    }),
  );
}

/** A person's default project is their first, so it goes before their others, unless other people need the opposite order. */
function defaultsFirst(source: Source, accounts: readonly Account[]): Account[] {
  const byName = new Map(accounts.map((account) => [account.name, account]));
  const [seen, ordered] = [new Set<Account>(), [] as Account[]];
  const add = (account: Account | undefined): void => {
    if (account === undefined || seen.has(account)) return;
    seen.add(account);
    for (const { entry } of [...account.users, ...(account.personalUsers ?? [])])
      add(byName.get(source.peek(entry, 'defaultaccount')?.value?.toLowerCase() ?? ''));
    ordered.push(account);
  };
  for (const account of accounts) add(account);
  return ordered;
}

/** Sites bar an account or a user with a limit of no jobs. */
function zeroLimitOf(source: Source, entry: Entry | undefined): ReturnType<Source['take']> {
  const key = JOB_LIMITS.find((each) => source.peek(entry, each)?.value === '0');
  return key === undefined ? undefined : source.take(entry, key);
}

function isBarred(source: Source, { entry }: Association): boolean {
  const limit = zeroLimitOf(source, entry);
  source.omit(limit, 'barredUser');
  return limit !== undefined;
}

function sharesOf(source: Source, entry: Entry | undefined): number | undefined {
  const isOfParent = SHARES_OF_PARENT.test(source.peek(entry, 'fairshare')?.value ?? '');
  return isOfParent ? undefined : source.value(entry, 'fairshare', amount);
}

function hoursOf(source: Source, entry: Entry | undefined, key: string): number | undefined {
  const [halfLife, reset] = ['prioritydecayhalflife', 'priorityusageresetperiod'].map(
    (each) => source.peek(source.site, each)?.value,
  );
  if (!/^[0:-]+$/.test(halfLife ?? '') || !/^none$/i.test(reset ?? 'none')) {
    source.omit(source.peek(entry, key), 'decay');
    return undefined;
  }
  const total = source.value(entry, key, upTo(60_000_000_000));
  return total && total / 60;
}

/** Lists each default account that differs from the one that DRVS would choose. @param projects all, in their order */
export function checkDefaultAccounts(
  source: Source,
  accounts: readonly Account[],
  projects: readonly NamedProject[],
  userOf: (name: string) => string | undefined,
): void {
  const firsts = new Map<string, string>();
  for (const { name, members } of projects) for (const member of members) firsts.getOrInsert(member, name);
  for (const { name, entry } of accounts.flatMap(({ users }) => users)) {
    const setting = source.take(entry, 'defaultaccount');
    const wanted = setting?.value?.toLowerCase();
    const first = firsts.get(userOf(name) ?? '');
    if (first !== undefined && ![wanted, `${wanted}.${name}`].includes(first))
      source.omit(setting, 'defaultAccount');
  }
}

/** The cluster's limits are defaults in Slurm, so they become the queue's only if nothing overrides them. */
export function mapClusterLimits(source: Source): QueuePolicy {
  const [cluster] = source.of('cluster');
  const others = [...source.of('account'), ...source.of('user'), ...source.of('qos')];
  const limit = (key: string, parse: typeof count): number | undefined => {
    const own = parse(source.peek(cluster, key)?.value ?? '');
    if (!own) return undefined;
    const isRaised = (entry: Entry): boolean =>
      [key, `${key}peruser`].some((each) => {
        const value = source.peek(entry, each)?.value;
        return value !== undefined && (parse(value) ?? Number.POSITIVE_INFINITY) > own;
      });
    if (!others.some(isRaised)) return source.value(cluster, key, parse);
    source.omit(source.peek(cluster, key), 'overridden');
    return undefined;
  };
  return {
    maxRunningJobs: limit('maxjobs', count),
    maxQueuedJobs: limit('maxsubmitjobs', count),
    maxMinutes: limit('maxwalldurationperjob', minutes),
  };
}
