import { DrvsError, msg, withBody } from '@drvs/contracts';
import type { FileMethods } from '@drvs/dvos/driver';
import type { FileControl } from '../vfs/file-control.js';
import { readTree, writeTree } from './file-tree.js';

export const fileMethods = (vfs: FileControl): FileMethods => ({
  'file.write': ({ path, ...options }, { body }) => vfs.writeFile(path, body, options),
  'file.read'({ path, offset, length }) {
    const { bytes, size, eof } = vfs.readFile(path, offset, length);
    return withBody({ size, eof, version: vfs.versionOf(path) }, bytes);
  },
  'file.readTree'({ path, after }) {
    const { page, contents } = readTree(vfs, path, after);
    return withBody(page, contents);
  },
  'file.writeTree'({ path, entries }, { body }) {
    writeTree(vfs, path, entries, body);
    return {};
  },
  'file.stat': ({ path }) => vfs.stat(path),
  'file.list': ({ path }) => vfs.list(path),
  'file.makeDirectory'({ path, parents }) {
    vfs.makeDirectory(path, parents);
    return {};
  },
  'file.rename'({ from, to, keep, noReplace }) {
    if (noReplace && vfs.entry(to)) throw new DrvsError('AlreadyExists', msg`${to} exists`);
    if (keep === undefined) vfs.rename(from, to);
    else vfs.replace(from, to, keep === 'owner-and-mode');
    return {};
  },
  'file.remove'({ path, recursive }) {
    vfs.remove(path, recursive);
    return {};
  },
});
