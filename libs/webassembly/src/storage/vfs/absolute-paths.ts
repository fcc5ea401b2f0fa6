import { DrvsError, msg } from '@drvs/contracts';
import { statusName } from '@drvs/drvmm-core';
import { ROOT } from '../../abi/credentials.js';
import { MAX_RAM_BYTES } from '../../abi/file-limits.js';
import { EIO, ENOENT, ENOSPC, ENOTDIR, OK } from '../../abi/statuses.js';
import { FILE_DIRECTORY, FILE_REGULAR } from '../../abi/vfs-calls.js';
import { damagedFile } from './damage.js';
import { AWAITS_NAMES, type Inode } from './inode.js';
import { decodePath, FOLLOW, UNCONFINED } from './path.js';
import { hasSnapshots, isFrozen } from './snapshots.js';
import type { VfsState } from './state.js';

const encoder = new TextEncoder();

/** Resolves absolute paths as root, leaving the result in `vfs.lookup`, and turns statuses into DrvsErrors. */
export class AbsolutePaths {
  constructor(private readonly vfs: VfsState) {}

  lookUp(path: string, flags: number): number {
    const text = decodePath(encoder.encode(path));
    if (typeof text === 'number') return text;
    const { root } = this.vfs.tree;
    this.vfs.lookup.credentials = ROOT;
    // These callers cannot wait for a host folder.
    this.vfs.lookup.since = Number.POSITIVE_INFINITY;
    return this.vfs.lookup.run(root, root, text, flags | UNCONFINED);
  }

  /** @returns the inode; null if only the last name is missing */
  find(path: string, flags: number, parents = false): Inode | null {
    if (!path.startsWith('/')) {
      throw new DrvsError('InvalidInput', msg`"${path}" is not an absolute path`, {
        hint: 'Paths inside a DRVM begin with a slash.',
      });
    }
    let status = this.lookUp(path, flags);
    if (status === ENOENT && parents) {
      this.#makeParents(path);
      status = this.lookUp(path, flags);
    }
    this.check(status, path, 'found');
    return this.vfs.lookup.inode;
  }

  findToChange(path: string, flags: number, parents = false): Inode | null {
    const inode = this.find(path, flags, parents);
    if (isFrozen(this.vfs, this.vfs.lookup.parent))
      throw new DrvsError('InvalidInput', msg`${path} is in a snapshot, which cannot be changed`, {
        hint: 'Copy it to another place, or remove the snapshot as a whole.',
      });
    if (this.vfs.foundImported) throw inHostFolder(path);
    if (!this.vfs.foundVirtual) return inode;
    throw new DrvsError('InvalidInput', msg`${path} is in /proc, which is read-only`);
  }

  #makeParents(path: string): void {
    const names = path.split('/').filter((name) => name !== '' && name !== '.');
    for (let count = 1; count < names.length; count++) {
      const above = `/${names.slice(0, count).join('/')}`;
      this.check(this.lookUp(above, FOLLOW), above, 'found');
      if (this.vfs.lookup.inode) continue;
      if (hasSnapshots(this.vfs, this.vfs.lookup.parent)) throw notFound(above);
      this.findToChange(above, FOLLOW);
      this.made(this.vfs.make(FILE_DIRECTORY, 0o755), above);
    }
  }

  existing(path: string): Inode {
    const inode = this.find(path, FOLLOW);
    if (!inode) throw notFound(path);
    return inode;
  }

  directory(path: string): Inode {
    const inode = this.existing(path);
    if (!inode.entries) throw new DrvsError('InvalidInput', msg`${path} is not a directory`);
    return inode;
  }

  file(path: string): Inode {
    const inode = this.existing(path);
    if (inode.entries) throw isDirectory(path);
    return inode;
  }

  regular(path: string): Inode {
    const inode = this.file(path);
    if (inode.kind !== FILE_REGULAR)
      throw new DrvsError('InvalidInput', msg`${path} is a device, not a file`);
    return inode;
  }

  made(inode: Inode | number, path: string): Inode {
    if (typeof inode !== 'number') return inode;
    this.check(inode, path, 'made');
    throw new Error('unreachable: a status that is no error');
  }

  check(status: number, path: string, done: string): void {
    if (status >= OK) return;
    const { limitBytes, tree } = this.vfs;
    switch (status) {
      case ENOENT:
        throw notFound(path);
      case AWAITS_NAMES:
        throw inHostFolder(path);
      case EIO:
        throw damagedFile(path, done);
      case ENOTDIR:
        throw new DrvsError('InvalidInput', msg`${path}: a component of the path is not a directory`);
      case ENOSPC:
        if (this.vfs.lookup.parent.ram) {
          const text = `${path} could not be ${done}: /run has room for ${MAX_RAM_BYTES} bytes`;
          throw new DrvsError('InsufficientResources', text, { hint: 'Remove files there, or use /tmp.' });
        }
        if (this.vfs.store.status() === ENOSPC) {
          const text = `${path} could not be ${done}: the disk of the DRVM's primary node is full`;
          throw new DrvsError('InsufficientResources', text, {
            hint: 'Free disk space on that node, or move the DRVM with `drvs node drain NODE`.',
            details: { class: 'diskGiB', usedBytes: tree.usedBytes, limitBytes },
          });
        }
        throw new DrvsError(
          'InsufficientResources',
          msg`${path} could not be ${done}: ${tree.usedBytes} of the ${limitBytes} bytes of the DRVM's disk are in use, or the disk of its primary node is full`,
          {
            hint: 'Remove files, or give the DRVM more disk.',
            details: { class: 'diskGiB', usedBytes: tree.usedBytes, limitBytes },
          },
        );
      default:
        throw new DrvsError(
          REASONS[statusName(status)] ? 'InvalidInput' : 'Internal',
          msg`${path} could not be ${done}: ${REASONS[statusName(status)] ?? statusName(status)}`,
        );
    }
  }
}

const REASONS: Readonly<Record<string, string>> = {
  EBUSY: 'a process has exclusive use of it, or it is the root of a file system, or a name like "." or ".."',
  EFBIG: 'a file cannot be that large',
  EILSEQ: 'the name is not well-formed Unicode',
  EINVAL: 'a directory cannot be moved into itself, and a name cannot contain NUL bytes',
  EISDIR: 'it is a directory',
  ELOOP: 'too many levels of symbolic links',
  EMLINK: 'the directory has too many subdirectories',
  ENAMETOOLONG: 'a name has more than 255 bytes, or the path more than 4096',
  EXDEV: '/run is a separate file system: copy the file',
  ENOTEMPTY: 'the directory is not empty',
};

export function notFound(path: string): DrvsError {
  return new DrvsError('NotFound', msg`${path} does not exist in the DRVM`);
}

export function inHostFolder(path: string): DrvsError {
  return new DrvsError(
    'InvalidInput',
    msg`${path} is in a host folder, which only the DRVM’s programs can read`,
    {
      hint: 'Start one: drvs run DRVM --dir / /bin/cat PATH',
    },
  );
}

export function isDirectory(path: string): DrvsError {
  return new DrvsError('InvalidInput', msg`${path} is a directory`);
}
