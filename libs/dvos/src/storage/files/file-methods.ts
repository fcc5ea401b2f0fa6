import { type ContainerMethod, type ContainerMethods, withBody } from '@drvs/contracts';
import type { z } from 'zod';
import type { VfsControl } from '../vfs/control.js';
import { readTree, writeTree } from './file-tree.js';

/** The methods about files. @returns undefined when it is none of them */
export function performOnFiles(
  vfs: VfsControl,
  method: ContainerMethod,
  params: unknown,
  body: Uint8Array,
): unknown {
  const p = <M extends ContainerMethod>(_method: M) =>
    params as z.output<(typeof ContainerMethods)[M]['params']>;
  switch (method) {
    case 'file.write': {
      const { path, ...options } = p(method);
      return vfs.writeFile(path, body, options);
    }
    case 'file.read': {
      const { path, offset, length } = p(method);
      const { bytes, size, eof } = vfs.readFile(path, offset, length);
      return withBody({ size, eof }, bytes);
    }
    case 'file.readTree': {
      const { page, contents } = readTree(vfs, p(method).path, p(method).after);
      return withBody(page, contents);
    }
    case 'file.writeTree':
      writeTree(vfs, p(method).path, p(method).entries, body);
      return {};
    case 'file.stat':
      return vfs.stat(p(method).path);
    case 'file.list':
      return vfs.list(p(method).path);
    case 'file.makeDirectory':
      vfs.makeDirectory(p(method).path, p(method).parents);
      return {};
    case 'file.rename':
      vfs.rename(p(method).from, p(method).to);
      return {};
    case 'file.remove':
      vfs.remove(p(method).path, p(method).recursive);
      return {};
  }
}
