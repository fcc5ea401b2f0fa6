/** The site's accounts, from this node's NSS. A supervisor names an account, and never chooses an id or a path. */

import { readFileSync } from 'node:fs';
import {
  AccountName,
  type ContainerSpec,
  DrvsError,
  FIRST_SITE_UID,
  LINUX_UIDS_PER_DRVM,
  type Localizable,
  msg,
  NOBODY_UID,
  TASK_UID,
  type TaskAccount,
  USERS_GID,
} from '@drvs/contracts';
import { Deadline, poll, within } from '@drvs/drvmm-core/async';
import { z } from 'zod';
import type { NodeResources } from '../../host/node-resources.js';
import { runOnPool } from '../../host/pool/pool-command.js';
import { execute } from '../../host/programs.js';
import { hostUid } from '../../supervisor/host/spec.js';

/** CRIU saves a thread's groups in what is left of one page. */
const MAX_GROUPS = 512;
const LOOKUP_TIMEOUT_MS = 20_000;
const CACHED_MS = 60_000;
/** A new mapping reaches the node with its next spec. */
const SPEC_WAIT = { timeoutMs: 15_000, intervalMs: 100 };
const UNKNOWN = 2;

/** Prints the line of passwd, a line for each gid, and then the lines of the groups that have a name. */
export const LOOK_UP = `getent passwd -- "$1" || exit
gids=$(id -G -- "$1")
for gid in $gids; do echo "$gid:x:$gid"; done
[ -z "$gids" ] || getent group $gids | cut -d: -f1-3`;
/** It runs as the person, since the server may squash root. */
const FIND_HOME = `cd -P "$1" 2>/dev/null || { echo 'it cannot be entered' >&2; exit 1; }
[ -O . ] || { echo 'it belongs to another account' >&2; exit 1; }
pwd -P`;

/** A task keeps it as it was at the start. Its signed checkpoint has it too, so a move needs no directory server. */
export const SiteAccount = z.object({
  name: AccountName,
  uid: z.uint32(),
  gid: z.uint32(),
  /** With the primary one. */
  groups: z.array(z.object({ name: z.string(), gid: z.uint32() })),
  /** As NSS names it. */
  home: z.string(),
  /** The same without links. */
  realHome: z.string(),
});
export type SiteAccount = z.infer<typeof SiteAccount>;

export interface Ids {
  uid: number;
  gid: number;
  groups: number[];
}

/** @param drvmGid the DRVM's own group, which opens the task's link and `/home/shared` */
export const idsOf = ({ uid, gid, groups }: SiteAccount, drvmGid: number): Ids => ({
  uid,
  gid,
  groups: [...groups.map((group) => group.gid), drvmGid],
});

/** The number of the DRVM's group inside a task. It makes way for a group of the site. */
export function drvmGidIn({ groups }: SiteAccount): number {
  let gid = TASK_UID;
  while (groups.some((group) => group.gid === gid)) gid++;
  return gid;
}

/** The words that run a command with these ids. */
export const setprivOf = ({ uid, gid, groups }: Ids): string[] => [
  'setpriv',
  `--reuid=${uid}`,
  `--regid=${gid}`,
  `--groups=${groups.join()}`,
];

const refused = (name: string, why: Localizable): DrvsError =>
  new DrvsError('NotAllowed', msg`the site account ${name} cannot be used: ${why}`, {
    hint: 'Ask a supra-administrator to check the account on the nodes, and its mapping in DRVS.',
  });

const localGids = (): number[] =>
  readFileSync('/etc/group', 'utf8')
    .split('\n')
    .map((line) => Number(line.split(':')[2]));

/**
 * @param lines as LOOK_UP prints them
 * @param systemGids those of this node's own groups
 * @throws DrvsError for an account of the system
 */
export function parseAccount(
  name: string,
  [passwd = '', ...lines]: readonly string[],
  systemGids: readonly number[] = localGids(),
): Omit<SiteAccount, 'realHome'> {
  const [found, , uid = '', gid = '', , home = '', shell = ''] = passwd.split(':');
  // getent takes a number for a uid. sssd may show a name in lower case.
  if (found !== name && found !== name.toLowerCase()) throw refused(name, msg`this node does not know it`);
  const isOrdinary = (id: number): boolean =>
    id >= FIRST_SITE_UID && id !== NOBODY_UID && id !== NOBODY_UID + 1 && id < 2 ** 32 - 2;
  // A directory can have low gids too, such as Samba's 513.
  const isKept = (id: number): boolean =>
    isOrdinary(id) || id === USERS_GID || (id > USERS_GID && id < FIRST_SITE_UID && !systemGids.includes(id));
  if (!isOrdinary(Number(uid)) || !isKept(Number(gid)))
    throw refused(name, msg`it has the uid or the group of a system account`);
  if (/\/(nologin|false)$/.test(shell)) throw refused(name, msg`its shell forbids logins`);
  if (!home.startsWith('/')) throw refused(name, msg`it has no home`);
  const groups = new Map(
    lines.filter(Boolean).map((line) => [Number(line.split(':')[2]), line.split(':')[0]!]),
  );
  const kept = [...groups].filter(([id]) => isKept(id)).map(([id, group]) => ({ name: group, gid: id }));
  if (kept.length > MAX_GROUPS) throw refused(name, msg`it is in more than ${MAX_GROUPS} groups`);
  return { name, uid: Number(uid), gid: Number(gid), groups: kept, home };
}

export class SiteAccounts {
  readonly #cache = new Map<string, { account: Promise<SiteAccount>; until: Deadline }>();

  constructor(private readonly slice: { spec: ContainerSpec; node: Pick<NodeResources, 'privateFolders'> }) {}

  /** @throws DrvsError */
  async resolve(name: string): Promise<SiteAccount> {
    const isGranted = (): boolean => this.slice.spec.linux!.siteAccounts?.includes(name) === true;
    if (!isGranted() && !(await poll(isGranted, SPEC_WAIT)))
      throw refused(name, msg`no user of the department has it`);
    const cached = this.#cache.get(name);
    if (cached?.until.hasPassed === false) return cached.account;
    const account = this.#lookUp(name);
    this.#cache.set(name, { account, until: new Deadline(CACHED_MS) });
    account.catch(() => this.#cache.delete(name));
    return account;
  }

  /** @throws DrvsError if the name has passed to another person, or the nodes disagree */
  async require({ name, uid }: TaskAccount): Promise<SiteAccount> {
    const account = await this.resolve(name);
    if (account.uid === uid) return account;
    throw new DrvsError(
      'NotAllowed',
      msg`the site account ${name} has the uid ${account.uid} on this node, and had ${uid} at its first use`,
      {
        hint: 'If the name has passed to another person, a manager of the DRVM can retire the former account.',
      },
    );
  }

  async #lookUp(name: string): Promise<SiteAccount> {
    const { spec, node } = this.slice;
    const { code, output } = await answered(name, runOnPool(LOOK_UP, name));
    if (code === UNKNOWN)
      throw refused(name, msg`this node does not know it, or its directory server is down`);
    // Whole lines only: a long output is cut, and part of a gid would be another group.
    const account = { ...parseAccount(name, output.split('\n').slice(0, -1)), realHome: '' };
    const { uid, groups } = idsOf(account, account.gid);
    if ([uid, ...groups].some((id) => Math.floor((id - hostUid(spec, 0)) / LINUX_UIDS_PER_DRVM) === 0))
      throw new DrvsError(
        'NotAllowed',
        msg`the site account ${name} cannot be used: ${msg`one of its ids belongs to this DRVM`}`,
        {
          hint: 'Ask a supra-administrator to add the directory’s ids to the setting site.reservedIds, and to create the DRVM anew.',
        },
      );
    const asPerson = [...setprivOf(idsOf(account, account.gid)), 'sh', '-c', FIND_HOME, 'sh', account.home];
    const home = await answered(name, runOnPool('exec "$@"', ...asPerson));
    if (home.code !== 0) throw refused(name, msg`its home ${account.home} is not usable (${home.error})`);
    const realHome = home.output.replace(/\n$/, '');
    const own = await execute('realpath', ['-mz', ...node.privateFolders.filter(Boolean)]);
    const overlaps = (path: string): boolean =>
      `${path}/`.startsWith(`${realHome}/`) || realHome.startsWith(`${path}/`);
    if (own.split('\0').filter(Boolean).some(overlaps)) throw refused(name, msg`its home holds data of DRVS`);
    return { ...account, realHome };
  }
}

async function answered<T>(name: string, work: Promise<T>): Promise<T> {
  const result = await within(LOOKUP_TIMEOUT_MS, work);
  if (result !== undefined) return result;
  throw new DrvsError(
    'Timeout',
    msg`the directory or the file server of the site account ${name} is not responding`,
    {
      hint: 'Try again later.',
    },
  );
}
