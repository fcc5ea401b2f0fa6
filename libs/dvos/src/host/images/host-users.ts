/** The host users that work on images. They lie just below those of the DRVMs, so no DRVM has them. */
import { hostUidOf } from '@drvs/contracts';

const isRoot = process.getuid?.() === 0;
const uid = (offset: number): number | undefined => (isRoot ? hostUidOf({ number: -1 }, offset) : undefined);

/** Owns unpacked images. Tasks see their files as `nobody`'s. */
export const UNPACKER_UID = uid(0);
export const CONVERTER_UID = uid(1);
export const PULLER_UID = uid(2);
/** Installs software environments, and owns their files. */
export const INSTALLER_UID = uid(3);
/** Tries the pool's quota. */
export const QUOTA_PROBE_UID = uid(4);
