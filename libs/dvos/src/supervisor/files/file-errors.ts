import { DrvsError, msg } from '@drvs/contracts';
import { codeOf } from './directory.js';

const REASONS: Readonly<Record<string, string>> = {
  E2BIG: 'a directory has more than 500000 entries',
  EACCES: 'the mode of the file or its folder does not permit that',
  EAGAIN: 'a program holds a lease on it',
  EBUSY: 'it is the root of a file system',
  EFBIG: 'a file cannot be that large',
  EINVAL: 'a directory cannot be moved into itself, and a name cannot contain NUL bytes',
  EISDIR: 'it is a directory',
  ELOOP: 'too many levels of symbolic links',
  EMLINK: 'it has too many links',
  ENAMETOOLONG: 'a name has more than 255 bytes, or the path more than 4096',
  ENOTDIR: 'a component of the path is not a directory',
  ENOTEMPTY: 'the directory is not empty',
  ENXIO: 'it is a FIFO, socket or device, not a file',
  EPERM: 'it belongs to another user, who does not permit that',
  ETXTBSY: 'it is a program that is running',
  EXDEV: 'the target is on another file system, so copy it instead',
  ERR_INVALID_ARG_VALUE: 'a name cannot contain NUL bytes',
};

export const PERMISSION_DENIED = 'permission-denied';
export const MORE_DISK_HINT = msg`Remove files, or give the DRVM more disk (\`drvs drvm resize\`).`;

/** An error of the host's file system in the user's terms. @param done as in "could not be written" */
export function fileError(error: unknown, pool: string, path: string, done: string): DrvsError {
  if (error instanceof DrvsError) return error;
  // A file whose write has failed fails to close, too.
  if (error instanceof SuppressedError) return fileError(error.suppressed, pool, path, done);
  const code = codeOf(error);
  const failed = msg`${path} could not be ${done}`;
  const details = { class: 'diskGiB' };
  if (code === 'ENOENT')
    return new DrvsError('NotFound', msg`${path} does not exist in the DRVM`, { cause: error });
  if (code === 'EEXIST') return new DrvsError('AlreadyExists', msg`${path} exists`, { cause: error });
  if (code === 'ENOSPC') {
    return new DrvsError('InsufficientResources', msg`${failed}: the storage pool ${pool} is full`, {
      hint: 'Remove files, or ask an administrator to free space in the pool.',
      details,
    });
  }
  if (isOverQuota(error)) {
    return new DrvsError('InsufficientResources', msg`${failed}: /home has reached its quota`, {
      hint: MORE_DISK_HINT,
      details,
    });
  }
  const denied = ['EACCES', 'EPERM'].includes(code) ? { details: { reason: PERMISSION_DENIED } } : {};
  if (code in REASONS) return new DrvsError('InvalidInput', msg`${failed}: ${REASONS[code]}`, denied);
  if ((error as NodeJS.ErrnoException).syscall === undefined) return DrvsError.from(error);
  return new DrvsError('StateConflict', msg`${failed}: the storage pool ${pool} reports ${code}`, {
    hint: 'Ask an administrator to check the pool.',
    cause: error,
  });
}

export const isOutOfSpace = (error: unknown): boolean =>
  error instanceof SuppressedError
    ? isOutOfSpace(error.suppressed)
    : codeOf(error) === 'ENOSPC' || isOverQuota(error);

/** libuv has no name for EDQUOT. */
const isOverQuota = (error: unknown): boolean =>
  codeOf(error) === 'EDQUOT' || (error as NodeJS.ErrnoException).errno === -122;
