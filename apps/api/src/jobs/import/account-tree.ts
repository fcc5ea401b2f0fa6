/** The accounts of a dump, with their users and the QOS that each may use. */
import { MAX_PROJECT_DEPTH, msg, NORMAL_QOS, ProjectName } from '@drvs/contracts';
import { type Entry, refusalAt } from './entry.js';
import { ROOT_ACCOUNT } from './read-accounting.js';
import type { Source } from './source.js';
import { namesIn } from './values.js';

const MAX_QOS_NAMES = 256;

/** What Slurm calls an association: an account, or a user in one. */
export interface Association {
  readonly name: string;
  /** The root account has the line of the cluster, if there is one. */
  readonly entry?: Entry;
  readonly qos: ReadonlySet<string>;
}

export interface Account extends Association {
  /** Itself and the accounts above it, without the root. */
  readonly path: readonly string[];
  readonly users: Association[];
  /** Its users who have an account of their own below it (personal-accounts.ts). `users` lacks them. */
  readonly personalUsers?: readonly Association[];
  readonly isPersonal?: boolean;
}

/** @returns parents before their children, beginning with the root; none without a dump. @throws DrvsError InvalidInput */
export function accountsOf(source: Source): Account[] {
  const [cluster] = source.of('cluster');
  if (!cluster && source.of('account').length === 0) return [];
  const root = {
    name: ROOT_ACCOUNT,
    entry: cluster,
    qos: qosOf(source, cluster, new Set([NORMAL_QOS])),
    path: [],
    users: [],
  };
  const accounts = new Map<string, Account>([[ROOT_ACCOUNT, root]]);
  for (const entry of source.of('account')) {
    const { name } = entry;
    const parent = accounts.get(entry.parent!);
    if (!parent || name === ROOT_ACCOUNT || !ProjectName.safeParse(name).success) {
      source.omitEntry(entry, 'badName');
      continue;
    }
    if (parent.path.length === MAX_PROJECT_DEPTH)
      throw refusalAt(
        entry.head,
        msg`the account ${name} is more than ${MAX_PROJECT_DEPTH} levels deep`,
        'Give it a higher parent.',
      );
    accounts.set(name, {
      name,
      entry,
      qos: qosOf(source, entry, parent.qos),
      path: [name, ...parent.path],
      users: [],
    });
  }
  for (const entry of source.of('user')) {
    const account = accounts.get(entry.parent!);
    if (!account || !/^[\w.@$-]{1,100}$/.test(entry.name)) source.omitEntry(entry, 'badName');
    // Slurm adds the user root to every cluster.
    else if (entry.name === 'root')
      for (const key of ['adminlevel', 'defaultaccount', 'qos', 'defaultqos']) source.take(entry, key);
    else account.users.push({ name: entry.name, entry, qos: qosOf(source, entry, account.qos) });
  }
  return [...accounts.values()];
}

/** A list replaces the inherited one, while names with `+` or `-` change it. */
function qosOf(
  source: Source,
  entry: Entry | undefined,
  inherited: ReadonlySet<string>,
): ReadonlySet<string> {
  const words = namesIn(source.take(entry, 'qos')?.value);
  if (words.length === 0) return inherited;
  if (words.length + inherited.size > MAX_QOS_NAMES)
    throw refusalAt(
      entry!.head,
      msg`it has more than ${MAX_QOS_NAMES} QOS`,
      'Remove those that are not to move to this DRVM.',
    );
  const names = new Set(words.every((word) => /^[+-]/.test(word)) ? inherited : []);
  for (const word of words)
    if (word.startsWith('-')) names.delete(word.slice(1));
    else names.add(word.replace(/^\+/, ''));
  return names;
}

/**
 * The fewest projects that admit no denied account, given that a listed project admits its whole branch.
 * @returns undefined if no account is denied
 */
export function projectsAllowed(
  source: Source,
  accounts: readonly Account[],
  isAllowed: (account: Account) => boolean,
): string[] | undefined {
  const denied = new Set(accounts.filter((account) => !isAllowed(account)));
  if (denied.size === 0) return undefined;
  const blocked = new Set([ROOT_ACCOUNT, ...[...denied].flatMap(({ path }) => path)]);
  for (const account of accounts)
    if (blocked.has(account.name) && !denied.has(account) && account.users.length > 0)
      source.omit((account.entry ?? account.users[0]!.entry)!.head, 'parentDenied');
  return accounts.flatMap(({ name, path }) =>
    !blocked.has(name) && blocked.has(path[1] ?? ROOT_ACCOUNT) ? name : [],
  );
}
