/** One person's part of a backup of a DRVM with personal or site accounts. */
import { type ArchiveEntry, homeOf, SHARED_FOLDER, StoredAccount, TASK_UID } from '@drvs/contracts';
import { z } from 'zod';
import { peopleSettingsOf } from '../../drvms/access/drvm-people.js';
import type { PieceReader } from '../repository/incremental/read-files.js';
import type { Manifest } from '../repository/stored-backup.js';
import { isLastPiece, type Piece } from '../repository/tar.js';

/** The primary writes it before each export. */
const ACCOUNTS_COPY = 'home/.drvs-accounts.json';

/** Otherwise everybody who could use the DRVM could read all its files. */
export const hasAccounts = ({ drvm }: Manifest): boolean => !!peopleSettingsOf(drvm!.request).accounts;

export async function accountsIn(read: PieceReader): Promise<StoredAccount[]> {
  const chunks: Uint8Array[] = [];
  for await (const piece of read((path) => path === ACCOUNTS_COPY)) {
    chunks.push(piece.bytes);
    if (isLastPiece(piece)) return z.array(StoredAccount).parse(JSON.parse(Buffer.concat(chunks).toString()));
  }
  return [];
}

/** What the account could read in its home and in the group's folder. */
export async function* filesOf(read: PieceReader, account: StoredAccount): AsyncGenerator<Piece> {
  const roots = [homeOf(account), SHARED_FOLDER].map((path) => path.slice(1));
  const included = new Set<string>();
  /** Hard links whose data is stored under a name that is left out, by that name. */
  const links = new Map<string, string[]>();
  const isBelowRoots = (path: string): boolean => roots.some((root) => `${path}/`.startsWith(`${root}/`));
  for await (const piece of read(isBelowRoots)) {
    const { entry } = piece;
    const { path, kind, target } = entry;
    if (!roots.includes(path) && !included.has(path.slice(0, path.lastIndexOf('/')))) continue;
    if (kind === 'link' && !included.has(target)) links.set(target, [...(links.get(target) ?? []), path]);
    else if (kind === 'link' || mayRead(entry, account)) {
      included.add(path);
      yield piece;
    }
  }
  if (links.size === 0) return;
  for await (const piece of read((path) => links.has(path))) {
    if (!mayRead(piece.entry, account)) continue;
    const [first, ...others] = links.get(piece.entry.path) as [string, ...string[]];
    yield { ...piece, entry: { ...piece.entry, path: first } };
    for (const path of isLastPiece(piece) ? others : []) {
      const link = { path, kind: 'link', target: first, size: 0, sparseSize: undefined } as const;
      yield { entry: { ...piece.entry, ...link }, offset: 0, bytes: new Uint8Array(0) };
    }
  }
}

/** As acl(5) decides. An account's groups on the site are unknown, so each group that may be one must allow it. */
function mayRead({ kind, uid, gid, mode, acl }: ArchiveEntry, account: StoredAccount): boolean {
  if (uid === account.uid) return true;
  const needed = kind === 'directory' ? 0o5 : 0o4;
  // With an ACL, the group's bits of the mode are its mask.
  const [byMask, byOthers] = [mode >> 3, mode].map((bits) => (bits & needed) === needed) as [
    boolean,
    boolean,
  ];
  const rules = (tag: string): boolean[] =>
    [...(acl ?? '').matchAll(new RegExp(`${tag}:(.).(.)`, 'g'))].map(
      ([, read, search]) => read === 'r' && (kind !== 'directory' || search === 'x'),
    );
  const [byName] = rules(`user:${account.uid}`);
  if (byName !== undefined) return byMask && byName;
  return byMask && rules('group:\\d*').every(Boolean) && (gid === TASK_UID || byOthers);
}
