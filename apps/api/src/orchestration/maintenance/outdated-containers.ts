import { isOlderVersion } from '@drvs/contracts';
import type { Slice } from '../../gen/client.js';

type Versioned = Pick<Slice, 'containerVersion'>;

export const isOutdated = ({ containerVersion }: Versioned, version: string): boolean =>
  containerVersion !== null && isOlderVersion(containerVersion, version);
