import { hasOldProcessFormat, isOlderVersion } from '@drvs/contracts';
import type { Slice } from '../../gen/client.js';

type Versioned = Pick<Slice, 'containerVersion'>;

export const isOutdated = ({ containerVersion }: Versioned, version: string): boolean =>
  containerVersion !== null && isOlderVersion(containerVersion, version);

/** Whether a drain and a restore can replace it while its programs run. */
export const isReplaceable = (slice: Versioned, version: string): boolean =>
  isOutdated(slice, version) && !hasOldProcessFormat(slice.containerVersion!);
