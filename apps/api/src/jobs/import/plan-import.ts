/**
 * Decides what an import of Slurm's files makes of a DRVM's queue. It does no I/O.
 *
 * - Each setting of the files is imported, asks for what DRVS does anyway, or is listed with a cause.
 * - An import adds and replaces. It lifts no restriction or limit, and removes no node, member or entry.
 * - Repeating it changes nothing.
 */
import {
  DrvsError,
  type GpuType,
  License,
  MAX_PROJECTS,
  msg,
  type Partition,
  type Qos,
  type QueueImportView,
  QueuePolicy,
} from '@drvs/contracts';
import { formatHosts } from '@drvs/policy';
import { accountsOf } from './account-tree.js';
import type { Entry } from './entry.js';
import { type KnownNode, SiteNodes } from './map-nodes.js';
import { mapPartitions } from './map-partitions.js';
import { checkDefaultAccounts, mapClusterLimits, mapProjects, type NamedProject } from './map-projects.js';
import { mapQos, qosEntriesOf } from './map-qos.js';
import { changesOf, merged, mergedLists } from './merge.js';
import { withPersonalAccounts } from './personal-accounts.js';
import { Source } from './source.js';
import { namesIn } from './values.js';

export interface ImportTarget {
  readonly policy: QueuePolicy;
  readonly projects: readonly NamedProject[];
  readonly nodes: readonly KnownNode[];
  /** By their name in Slurm, the users who can be in its projects. */
  readonly users: ReadonlyMap<string, string>;
  readonly maySetTraits: boolean;
}

export interface ImportPlan {
  readonly policy: QueuePolicy;
  readonly projects: NamedProject[];
  /** By node, those to add. */
  readonly traits: ReadonlyMap<string, string[]>;
  readonly report: Omit<QueueImportView, 'isApplied' | 'files'>;
}

/** Stands in a partition that is left without nodes, since an empty list would mean all. No node can have this name. */
const NO_NODE = '-';
const MAX_LISTED = 64;

/** @throws DrvsError InvalidInput */
export function planImport(entries: readonly Entry[], target: ImportTarget): ImportPlan {
  const source = new Source(entries);
  requireFew(source);
  const nodes = new SiteNodes(source, target.nodes);
  const accounts = withPersonalAccounts(source, accountsOf(source));
  const missingUsers = new Set<string>();
  const userOf = (name: string): string | undefined => {
    if (!target.users.has(name)) missingUsers.add(name);
    return target.users.get(name);
  };
  const projects = mergedLists(
    target.projects,
    mapProjects(source, accounts, userOf),
    (current, imported) => ({
      members: [],
      ...merged<Partial<NamedProject>>(current, imported),
      name: imported.name,
    }),
  );
  checkDefaultAccounts(source, accounts, projects, userOf);
  checkEnforcement(source);
  const policy = policyOf(source, nodes, accounts, target.policy);
  const traits = nodes.newFeatures(target.maySetTraits);
  const changes = [
    ...changesOf('queue', [ownTermsOf(target.policy)], [ownTermsOf(policy)]),
    ...changesOf('partition', target.policy.partitions, policy.partitions),
    ...changesOf('qos', target.policy.qos, policy.qos),
    ...changesOf('gpuType', target.policy.gpuTypes, policy.gpuTypes),
    ...changesOf('project', target.projects, projects),
    ...changesOf(
      'node',
      [...traits.keys()].map((name) => ({ name })),
      [...traits].map(([name, added]) => ({ name, traits: added })),
    ),
  ];
  const report = {
    changes,
    omissions: source.omissions(),
    missingNodes: formatHosts(nodes.missing),
    missingUsers: [...missingUsers].sort(),
  };
  return { policy, projects, traits, report };
}

function policyOf(
  source: Source,
  nodes: SiteNodes,
  accounts: ReturnType<typeof accountsOf>,
  current: QueuePolicy,
): QueuePolicy {
  const limits = merged(current, mapClusterLimits(source));
  const qosEntries = qosEntriesOf(source);
  const importedQos = mapQos(source, qosEntries, accounts);
  const qos = mergedLists(
    withoutOtherDefaults(current.qos, importedQos),
    importedQos,
    (before, imported) =>
      mergedTerms(source, qosEntries.get(imported.name) ?? accounts[0]!.entry, before, imported),
    (name) => name.toLowerCase(),
  );
  const qosNames = qos.map(({ name }) => name.toLowerCase());
  const imported = mapPartitions({
    source,
    nodes,
    accounts,
    qosEntries,
    qosNames,
    currentPartitions: current.partitions ?? [],
    maxMinutes: limits.maxMinutes,
  });
  const partitions = mergedLists(
    withoutOtherDefaults(current.partitions, imported),
    imported,
    (before, partition) => {
      const entry = source.of('partition').find(({ name }) => name === partition.name)!;
      const result = mergedTerms(source, entry, before, partition);
      if (partition.nodes?.length)
        return { ...result, nodes: result.nodes!.filter((name) => name !== NO_NODE) };
      return !before && partition.nodes ? { ...result, nodes: [NO_NODE] } : result;
    },
  );
  const lists = {
    licenses: mergedLists(current.licenses, licensesOf(source)),
    partitions,
    qos,
    gpuTypes: mergedGpuTypes(current.gpuTypes, nodes.gpuTypes()),
  };
  return requireValid({
    ...limits,
    ...Object.fromEntries(Object.entries(lists).filter(([, list]) => list.length > 0)),
  });
}

/** Whether an existing partition or QOS is open is its manager's decision, which an import reports and does not change. */
function mergedTerms<T extends Partition | Qos>(
  source: Source,
  entry: Entry | undefined,
  current: T | undefined,
  imported: T,
): T {
  if (current === undefined) return merged(current, imported);
  const restrictions = ({ isClosed, projects, allowedQos }: Partition): unknown[] => [
    isClosed,
    projects?.length,
    allowedQos?.length,
  ];
  if (imported.isClosed && !current.isClosed) source.omit(entry?.head, 'staysOpen');
  if (
    !imported.isClosed &&
    restrictions(current).some((has, position) => has && !restrictions(imported)[position])
  )
    source.omit(entry?.head, 'staysRestricted');
  return merged(current, { ...imported, isClosed: undefined });
}

function withoutOtherDefaults<T extends Partition | Qos>(
  current: readonly T[] = [],
  imported: readonly T[],
): readonly T[] {
  return imported.some(({ isDefault }) => isDefault)
    ? current.map(({ isDefault: _, ...entry }) => entry as T)
    : current;
}

/** A GPU has one type, so it leaves the one that it had. */
function mergedGpuTypes(current: readonly GpuType[] = [], imported: readonly GpuType[]): GpuType[] {
  const types = new Map(imported.flatMap(({ name, gpus }) => gpus.map((gpu) => [gpu, name])));
  return mergedLists(current, imported)
    .map(({ name, gpus }) => ({ name, gpus: gpus.filter((gpu) => (types.get(gpu) ?? name) === name) }))
    .filter(({ gpus }) => gpus.length > 0);
}

function licensesOf(source: Source): NonNullable<QueuePolicy['licenses']> {
  const setting = source.take(source.site, 'licenses');
  return (setting?.value?.split(/[,;]/).filter(Boolean) ?? []).flatMap((word) => {
    const [name, count = 1] = word.split(/[:*]/);
    const { data } = License.safeParse({ name, count: Number(count) });
    if (!data) source.omit(setting, 'badValue');
    return data ?? [];
  });
}

function checkEnforcement(source: Source): void {
  const flags = namesIn(source.peek(source.site, 'accountingstorageenforce')?.value);
  const has = (...names: string[]): boolean => ['all', ...names].some((name) => flags.includes(name));
  if (source.site && !(has('limits', 'safe') && has('qos')))
    source.omit(source.of('cluster')[0]?.head, 'nowEnforced');
}

const ownTermsOf = ({ partitions: _p, qos: _q, gpuTypes: _g, licenses, ...terms }: QueuePolicy) => ({
  name: '',
  ...terms,
  licenses: licenses?.map(({ name, count }) => `${name}:${count}`),
});

/** Each partition and QOS is compared with all accounts, so their number is checked first. */
function requireFew(source: Source): void {
  const accounts = source.of('account').length;
  if (accounts > MAX_PROJECTS)
    throw new DrvsError(
      'InvalidInput',
      msg`the files have ${accounts} accounts, and a DRVM has at most ${MAX_PROJECTS} projects`,
      {
        field: 'files',
        hint: 'Remove those that are not to move to this DRVM.',
      },
    );
  const counts = [source.of('partition').length, new Set(source.of('qos').map(({ name }) => name)).size];
  if (counts.some((count) => count > MAX_LISTED))
    throw new DrvsError(
      'InvalidInput',
      msg`the files have ${counts[0]} partitions and ${counts[1]} QOS, and a queue has at most ${MAX_LISTED} of each`,
      {
        field: 'files',
        hint: 'Remove those that are not to move to this DRVM.',
      },
    );
}

function requireValid(policy: QueuePolicy): QueuePolicy {
  const issue = QueuePolicy.safeParse(policy).error?.issues[0];
  if (issue === undefined) return policy;
  throw new DrvsError(
    'InvalidInput',
    msg`the import would exceed a limit of the queue policy, in ${issue.path.join('.')}`,
    {
      field: 'files',
      hint: 'Remove those that are not to move to this DRVM.',
    },
  );
}
