/** Maps Slurm's QOS, and the accounts that may use each. */
import { defaultQosOf, MAX_PRIORITY, NORMAL_QOS, PREEMPTIBLE_QOS, Qos } from '@drvs/contracts';
import { type Account, projectsAllowed } from './account-tree.js';
import type { Entry, Setting } from './entry.js';
import type { Source } from './source.js';
import { count, minutes, namesIn, upTo } from './values.js';

type Limits = Pick<Qos, 'maxMinutes' | 'maxRunningJobs' | 'maxQueuedJobs' | 'maxCpus' | 'maxGpus'>;

/** A value of 0 for one of these lets no job run. */
const BARRING = [
  'maxjobsperuser',
  'maxsubmitjobsperuser',
  'maxtresperuser=cpu',
  'maxtresperjob=cpu',
  'grpjobs',
  'grpsubmitjobs',
  'grptres=cpu',
];

/** By name. A QOS that is both in a dump and in a table has the settings of both. */
export function qosEntriesOf(source: Source): Map<string, Entry> {
  const entries = new Map<string, Entry>();
  for (const [name, same] of Map.groupBy(source.of('qos'), (entry) => entry.name))
    if (Qos.shape.name.safeParse(name).success)
      entries.set(name, { ...same[0]!, settings: same.flatMap(({ settings }) => settings) });
    else for (const entry of same) source.omitEntry(entry, 'badName');
  return entries;
}

export const limitsOf = (source: Source, entry: Entry | undefined): Limits => ({
  maxMinutes: source.value(entry, 'maxwalldurationperjob', minutes),
  maxRunningJobs: source.value(entry, 'maxjobsperuser', count) || undefined,
  maxQueuedJobs: source.value(entry, 'maxsubmitjobsperuser', count) || undefined,
  maxCpus: source.value(entry, 'maxtresperuser=cpu', count) || undefined,
  maxGpus: source.value(entry, 'maxtresperuser=gres/gpu', count),
});

export const barringLimitOf = (source: Source, entry: Entry | undefined): Setting | undefined =>
  BARRING.map((key) => source.peek(entry, key)).find((setting) => setting?.value === '0');

export function mapQos(
  source: Source,
  entries: ReadonlyMap<string, Entry>,
  accounts: readonly Account[],
): Qos[] {
  if (accounts.length === 0) {
    for (const entry of entries.values()) source.omit(entry.head, 'needsDump');
    return [];
  }
  const priorities = prioritiesOf(source, [...entries.values()]);
  const usual = source.peek(accounts[0]!.entry, 'defaultqos')?.value?.toLowerCase();
  const all = [...entries.values()].map((entry): Qos => {
    const { name } = entry;
    const projects = projectsAllowed(source, accounts, (account) => mayUse(account, name));
    const barrier = barringLimitOf(source, entry) ?? (projects?.length === 0 ? entry.head : undefined);
    source.omit(barrier, 'nobody');
    // A partition that has this QOS takes the limit over, but a job that names it gets none.
    if (!barrier) source.omit(source.peek(entry, 'maxtresperjob=node'), 'noEquivalent');
    return {
      name,
      isDefault: (name === usual && name !== NORMAL_QOS && name !== PREEMPTIBLE_QOS) || undefined,
      isClosed: barrier && true,
      priority: priorities.get(name) || undefined,
      projects,
      ...limitsOf(source, entry),
    };
  });
  const builtIn = builtInQosOf(source, all, accounts);
  const ofSlurm = [...all, ...builtIn.filter(({ name }) => name === NORMAL_QOS)];
  for (const account of accounts) checkAssociations(source, account, ofSlurm);
  return [...all, ...builtIn];
}

/** An account with users has a QOS only if all of them have. */
const mayUse = ({ qos, users }: Account, name: string): boolean =>
  users.length > 0 ? users.every((user) => user.qos.has(name)) : qos.has(name);

/** `normal` and `preemptible` exist in every queue. Left unrestricted, they would be a way around the site's QOS. */
function builtInQosOf(source: Source, defined: readonly Qos[], accounts: readonly Account[]): Qos[] {
  const given = defined.find(({ name }) => name === NORMAL_QOS);
  const projects = given
    ? undefined
    : projectsAllowed(source, accounts, (account) => mayUse(account, NORMAL_QOS));
  const normal: Qos = given ?? { name: NORMAL_QOS, projects, isClosed: projects?.length === 0 || undefined };
  if (!given && normal.isClosed) source.omit(accounts[0]!.entry?.head, 'nobody');
  const { name: _name, priority: _priority, ...terms } = normal;
  if (Object.values(terms).every((value) => value === undefined)) return [];
  return [normal, { name: PREEMPTIBLE_QOS, ...terms }].filter(
    ({ name }) => !defined.some((each) => each.name === name),
  );
}

/** Lists the lists and defaults of an account and its users that the mapped QOS do not express. */
function checkAssociations(source: Source, account: Account, all: readonly Qos[]): void {
  const granted = new Set(all.flatMap(({ name }) => (mayUse(account, name) ? name : [])));
  const usual = defaultQosOf(
    all.filter(({ name, isClosed }) => granted.has(name) && !isClosed && name !== PREEMPTIBLE_QOS),
  );
  const isDefined = (word: string): boolean =>
    [NORMAL_QOS, ...all.map(({ name }) => name)].includes(word.replace(/^[+-]/, ''));
  for (const association of [account, ...account.users]) {
    const list = source.peek(association.entry, 'qos');
    if (!namesIn(list?.value).every(isDefined)) source.omit(list, 'unknownQos');
    if (association !== account && all.some(({ name }) => association.qos.has(name) !== granted.has(name)))
      source.omit(list, 'perUser');
    const wanted = source.take(association.entry, 'defaultqos');
    if (wanted?.value && wanted.value.toLowerCase() !== usual) source.omit(wanted, 'defaultQos');
  }
}

/** A priority in DRVS is absolute, so it is imported only from a site where it outweighs fair share. */
function prioritiesOf(source: Source, entries: readonly Entry[]): Map<string, number> {
  const weight = (key: string): number => Number(source.peek(source.site, key)?.value ?? 0);
  const given = entries.flatMap((entry) => {
    const priority = source.value(entry, 'priority', upTo(2 ** 32));
    return priority ? { entry, priority } : [];
  });
  const decides =
    weight('priorityweightqos') > 0 && weight('priorityweightqos') >= weight('priorityweightfairshare');
  for (const { entry } of given)
    source.omit(source.peek(entry, 'priority'), decides ? 'strictPriority' : 'priority');
  const levels = [...new Set(given.map(({ priority }) => priority))].sort((a, b) => a - b);
  const fits = levels.every((level) => level <= MAX_PRIORITY);
  return new Map(
    decides
      ? given.map(({ entry, priority }) => [entry.name, fits ? priority : levels.indexOf(priority) + 1])
      : [],
  );
}
