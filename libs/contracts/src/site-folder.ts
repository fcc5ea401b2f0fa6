import { z } from 'zod';

export const MAX_SITE_FOLDERS = 32;
/** A task has its own, or they hold the node's secrets and sockets. */
const RESERVED =
  '.drvs bin boot dev etc home lib lib32 lib64 libx32 proc root run sbin sys tmp usr var'.split(' ');

/** A folder of the nodes that tasks see at the same path. */
export const SiteFolder = z
  .string()
  .max(255)
  .refine(
    (path) => /^(\/(?!\.\.?(\/|$))[^/:\p{Cc}]+)+$/u.test(path),
    'write an absolute path without `.`, `..` or a colon, such as /opt/software',
  )
  .refine(
    (path) => !RESERVED.includes(path.split('/')[1] ?? ''),
    'this path belongs to the system; mount the folder elsewhere on the nodes, such as below /opt or /srv',
  );
