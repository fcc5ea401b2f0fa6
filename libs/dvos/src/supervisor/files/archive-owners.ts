/** The owners of files in a backup: uids as tasks see them. The site's accounts keep theirs, so there the shared account is 1. */
import { FIRST_SITE_UID, LINUX_UIDS_PER_DRVM, TASK_UID } from '@drvs/contracts';
import type { HomeFolder } from './lookup.js';

export type Owners = Pick<HomeFolder, 'firstUid' | 'hasSiteAccounts'>;

const SHARED_BESIDE_SITE = 1;

export function archiveUidOf({ firstUid = Number.NaN, hasSiteAccounts }: Owners, hostUid: number): number {
  const uid = hostUid - firstUid;
  const isOwn = uid >= 0 && uid < LINUX_UIDS_PER_DRVM;
  if (!hasSiteAccounts) return isOwn ? uid : TASK_UID;
  if (uid === 0) return 0;
  return isOwn || hostUid < FIRST_SITE_UID ? SHARED_BESIDE_SITE : hostUid;
}

export function restoredUidOf({ firstUid = 0, hasSiteAccounts }: Owners, uid: number): number {
  if (!hasSiteAccounts) return firstUid + (uid < LINUX_UIDS_PER_DRVM ? uid : TASK_UID);
  return uid >= FIRST_SITE_UID ? uid : firstUid + (uid === 0 ? 0 : TASK_UID);
}
