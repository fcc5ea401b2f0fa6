/** The file API for a person: that of home-files.ts, with uploads and trees that end as `cp` would leave them. */
import { posix } from 'node:path';
import type { DrvsError } from '@drvs/contracts';
import type { HostIds } from './acting-as.js';
import type { FileCalls } from './file-calls.js';
import { fileError } from './file-errors.js';
import { type HomeFileMethods, homeFileMethods } from './home-files.js';
import type { HomeFolder } from './lookup.js';
import { writePersonalTree } from './personal-trees.js';
import { PersonalUploads } from './personal-uploads.js';
import type { PoolAccess } from './pool-access.js';

export function personalFileMethods(
  folder: HomeFolder,
  access: PoolAccess,
  ids: HostIds,
  calls: FileCalls,
): HomeFileMethods {
  const home = { ...folder, isAsPerson: true };
  const methods = homeFileMethods(home, access, ids);
  const uploads = new PersonalUploads(home, ids, access, calls);
  const explain = (error: unknown, path: string): DrvsError => fileError(error, access.pool, path, 'written');
  const writing = <T>(path: string, work: Promise<T>): Promise<T> =>
    work.catch((error: unknown) => Promise.reject(explain(error, path)));
  const done = (): Record<string, never> => ({});
  return {
    ...methods,
    'file.write'(params, context) {
      const { path, draftOf } = params;
      if (!draftOf) return methods['file.write'](params, context);
      return writing(draftOf.path, uploads.write(posix.basename(path), draftOf, params, context.body));
    },
    'file.rename'(params, context) {
      const { from, draftOf } = params;
      if (!draftOf) return methods['file.rename'](params, context);
      return writing(draftOf.path, uploads.commit(posix.basename(from), draftOf)).then(done);
    },
    'file.remove'(params, context) {
      const { path, draftOf } = params;
      if (!draftOf) return methods['file.remove'](params, context);
      return writing(draftOf.path, uploads.discard(posix.basename(path), draftOf.path)).then(done);
    },
    'file.writeTree': (params, { body }) =>
      writing(params.path, writePersonalTree(uploads, params, body, explain)).then(done),
  };
}
