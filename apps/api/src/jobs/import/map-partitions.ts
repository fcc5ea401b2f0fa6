/** Maps Slurm's partitions. One whose restrictions cannot all be expressed is closed. */
import { MAX_PRIORITY, NORMAL_QOS, Partition, PREEMPTIBLE_QOS, Qos } from '@drvs/contracts';
import { type Account, type Association, projectsAllowed } from './account-tree.js';
import { type Cause, causeOf } from './causes.js';
import { type Entry, keyOf, type Setting } from './entry.js';
import type { SiteNodes } from './map-nodes.js';
import { barringLimitOf, limitsOf } from './map-qos.js';
import type { Source } from './source.js';
import { count, isYes, least, memoryMiB, minutes, namesIn, upTo } from './values.js';

export interface PartitionContext {
  readonly source: Source;
  readonly nodes: SiteNodes;
  readonly accounts: readonly Account[];
  readonly qosEntries: ReadonlyMap<string, Entry>;
  /** Those that the queue will have. */
  readonly qosNames: readonly string[];
  /** Those that the queue has before the import. */
  readonly currentPartitions: readonly Partition[];
  /** The longest time limit of the whole queue. */
  readonly maxMinutes: number | undefined;
}

type Close = (setting: Setting | undefined, cause: Cause) => void;

/** By key, the values that restrict nothing. */
const UNMAPPABLE = {
  allowgroups: /^(all)?$/i,
  allocnodes: /^(all)?$/i,
  rootonly: /^(no|false|0)$/i,
  reqresv: /^(no|false|0)$/i,
};
const MAPPED_KEYS =
  /^((allow|deny)(accounts|qos)|nodes|state|qos|default(time)?|max(time|nodes)|defmempercpu|priority(tier)?)$/;
/** Of all partitions together, which leaves room in a policy of 128 KiB. */
const MAX_NODE_CHARACTERS = 64 * 1_024;

export function mapPartitions(context: PartitionContext): Partition[] {
  const { source, nodes } = context;
  const entries = source.of('partition').filter((entry) => {
    const isValid = Partition.shape.name.safeParse(entry.name).success;
    if (!isValid) source.omitEntry(entry, 'badName');
    return isValid;
  });
  const usual = entries.filter((entry) => source.value(entry, 'default', isYes)).at(-1);
  const lists = entries.map((entry) => nodesOf(context, entry));
  const isTooLarge =
    JSON.stringify(lists).length > MAX_NODE_CHARACTERS ||
    lists.some((list) => !Partition.shape.nodes.safeParse(list).success);
  const partitions = entries.map((entry, position): Partition => {
    const list = lists[position]?.filter((name) => !isTooLarge || nodes.isKnown(name));
    if (list?.length !== lists[position]?.length) source.omit(source.peek(entry, 'nodes'), 'manyNodes');
    return { ...partitionOf(context, entry, list), isDefault: entry === usual || undefined };
  });
  checkPartitionsOfUsers(context, partitions);
  return partitions;
}

/** Undefined for all nodes. */
function nodesOf({ source, nodes }: PartitionContext, entry: Entry): string[] | undefined {
  const setting = source.take(entry, 'nodes');
  if (setting && /^all$/i.test(setting.value!)) return undefined;
  const names = setting && nodes.namesIn(setting);
  if (names === null) source.omit(setting, 'badValue');
  return names ?? [];
}

function partitionOf(context: PartitionContext, entry: Entry, nodes: string[] | undefined): Partition {
  const { source } = context;
  let isClosed: true | undefined;
  const close: Close = (setting, cause) => {
    source.omit(setting, cause);
    isClosed ||= setting && true;
  };
  closeForRestrictions(source, entry, close);
  if (nodes?.length === 0) close(entry.head, 'nobody');
  const projects = projectsOf(context, entry, close);
  const allowedQos = allowedQosOf(context, entry, close);
  const terms = termsOf(context, entry, close);
  return { name: entry.name, isClosed, nodes, projects, allowedQos, ...terms };
}

function closeForRestrictions(source: Source, entry: Entry, close: Close): void {
  for (const [key, harmless] of Object.entries(UNMAPPABLE)) {
    const setting = source.take(entry, key);
    if (setting && !harmless.test(setting.value!)) close(setting, 'closed');
  }
  const state = source.take(entry, 'state');
  if (state && !/^up$/i.test(state.value!)) close(state, 'state');
  for (const setting of entry.settings) {
    const key = keyOf(setting);
    const isKnown =
      MAPPED_KEYS.test(key) ||
      Object.hasOwn(UNMAPPABLE, key) ||
      causeOf('partition', setting) !== 'unknownKey';
    if (!isKnown || setting.value === undefined) close(setting, 'closedForUnknown');
  }
}

/** As in Slurm, the list of denied names counts only without one of allowed names. */
function listsOf(source: Source, entry: Entry, what: string): { allow?: Setting; deny?: Setting } {
  const [allow, deny] = [source.take(entry, `allow${what}`), source.take(entry, `deny${what}`)];
  if (allow && !/^(all)?$/i.test(allow.value!)) return { allow };
  return deny?.value ? { deny } : {};
}

function projectsOf(
  { source, accounts }: PartitionContext,
  entry: Entry,
  close: Close,
): string[] | undefined {
  const { allow, deny } = listsOf(source, entry, 'accounts');
  const [allowed, denied] = [new Set(namesIn(allow?.value)), new Set(namesIn(deny?.value))];
  if (accounts.length === 0) close(deny, 'needsDump');
  const isIn = ({ name, path }: Account, names: Set<string>): boolean =>
    [name, ...path].some((each) => names.has(each));
  const isOpen = (account: Account): boolean =>
    !isIn(account, denied) &&
    Map.groupBy(account.users, ({ name }) => name)
      .values()
      .every((own) => own.some((user) => mayUse(source, user, entry.name)));
  const projects = accounts.every(isOpen)
    ? allow && [...allowed]
    : projectsAllowed(source, accounts, (account) => isOpen(account) && (!allow || isIn(account, allowed)));
  if (projects?.length === 0) close(allow ?? deny ?? entry.head, 'nobody');
  if (Partition.shape.projects.safeParse(projects).success) return projects;
  close(allow ?? entry.head, 'closedForUnknown');
  return undefined;
}

const mayUse = (source: Source, { entry }: Association, partition: string): boolean =>
  [partition.toLowerCase(), ''].includes(source.peek(entry, 'partition')?.value?.toLowerCase() ?? '');

/** Lists the users who are bound to partitions in Slurm, and whose project may use fewer, or others. */
function checkPartitionsOfUsers(
  { source, accounts, currentPartitions }: PartitionContext,
  partitions: readonly Partition[],
): void {
  const others = currentPartitions.filter(
    ({ name, isClosed }) => !isClosed && !partitions.some((each) => each.name === name),
  );
  for (const { users, path } of accounts) {
    const isOpen = ({ projects }: Partition): boolean =>
      projects?.some((name) => path.includes(name)) ?? true;
    for (const own of Map.groupBy(users, ({ name }) => name).values()) {
      const isExact = partitions.every(
        (each) => isOpen(each) === own.some((user) => mayUse(source, user, each.name)),
      );
      for (const { entry } of own) {
        const setting = source.take(entry, 'partition');
        if (partitions.length === 0 || others.some(isOpen)) source.omit(setting, 'needsPartitions');
        else if (!isExact) source.omit(setting, 'perUser');
      }
    }
  }
}

function allowedQosOf(
  { source, qosNames }: PartitionContext,
  entry: Entry,
  close: Close,
): string[] | undefined {
  const { allow, deny } = listsOf(source, entry, 'qos');
  if (!allow && !deny) return undefined;
  const known = new Set([NORMAL_QOS, PREEMPTIBLE_QOS, ...qosNames]);
  const names = allow ? namesIn(allow.value) : [...known.difference(new Set(namesIn(deny!.value)))];
  if (!names.every((name) => known.has(name))) source.omit(allow, 'unknownQos');
  const valid = names.filter((name) => Qos.shape.name.safeParse(name).success);
  if (valid.length > 0 && Partition.shape.allowedQos.safeParse(valid).success) return valid;
  close(allow ?? deny, 'nobody');
  return undefined;
}

/** The limits of the partition's own QOS become the partition's. */
function termsOf(context: PartitionContext, entry: Entry, close: Close): Omit<Partition, 'name'> {
  const { source, qosEntries } = context;
  const named = source.take(entry, 'qos');
  const qos = qosEntries.get(named?.value?.toLowerCase() ?? '');
  if (named?.value && !qos) source.omit(named, 'unknownQos');
  close(barringLimitOf(source, qos), 'nobody');
  const limits = limitsOf(source, qos);
  const maxMinutes = least(source.value(entry, 'maxtime', minutes), limits.maxMinutes);
  const usualMinutes = source.value(entry, 'defaulttime', minutes);
  const maxNodes = least(
    source.value(entry, 'maxnodes', count),
    source.value(qos, 'maxtresperjob=node', count),
  );
  if (maxNodes === 0) close(entry.head, 'nobody');
  const [tier, formerTier] = ['prioritytier', 'priority'].map((key) =>
    source.value(entry, key, upTo(65_535)),
  );
  const siteMemoryMiB = source.value(source.site, 'defmempercpu', memoryMiB);
  return {
    priorityTier: (tier ?? formerTier) && Math.min(MAX_PRIORITY, (tier ?? formerTier)!),
    defaultMinutes: usualMinutes && least(usualMinutes, least(maxMinutes, context.maxMinutes)),
    defaultMemoryPerCpuMiB: (source.value(entry, 'defmempercpu', memoryMiB) ?? siteMemoryMiB) || undefined,
    maxNodes: maxNodes || undefined,
    ...limits,
    maxMinutes,
  };
}
