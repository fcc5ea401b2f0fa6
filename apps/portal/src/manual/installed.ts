import { join } from 'node:path';
import { BASE_PATH } from '@/graphql/addresses';
import { Manual } from './manual';

let manual: Manual | undefined;

/**
 * The server runs in apps/portal, both in a checkout and in the standalone folder, into which scripts/build.mjs copies
 * docs/. Under `next dev` the pages are read anew for each request.
 */
export function installedManual(): Manual {
  if (!manual || process.env.NODE_ENV === 'development')
    manual = new Manual(join(/* turbopackIgnore: true */ process.cwd(), '../../docs'), BASE_PATH);
  return manual;
}
