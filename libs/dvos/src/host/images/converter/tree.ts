/** An image's root, in memory. Symbolic links are resolved here, so they cannot lead to the host. */
import { type Localizable, msg } from '@drvs/contracts';
import { type Budget, refusal, shown } from './budget.js';
import type { Extent } from './spool.js';

export interface Folder {
  type: 'directory';
  mtime: number;
  children: Map<string, Node>;
}
/** Hard links share one object. */
export interface File extends Extent {
  type: 'file';
  mtime: number;
  isExecutable: boolean;
}
export interface Symlink {
  type: 'symlink';
  mtime: number;
  target: string;
}
export type Node = Folder | File | Symlink;

/** Linux's limits, with room for the folder that the image is unpacked into. */
const MAX_PATH_BYTES = 3_500;
const MAX_NAME_BYTES = 255;
const MAX_DEPTH = 128;
const MAX_LINK_HOPS = 40;

export const newFolder = (mtime = 0): Folder => ({ type: 'directory', mtime, children: new Map() });

const partsOf = (path: string): string[] => path.split('/').filter((part) => part !== '' && part !== '.');
const leadsOutside = (what: Localizable) => refusal(msg`${what} leads outside the image`);

export class Tree {
  readonly root = newFolder();

  /** @param isLayered its entries come from layers, which may write through links, as container engines allow */
  constructor(
    readonly budget: Budget,
    readonly isLayered = false,
  ) {}

  /** The checked parts of an entry's name. */
  parse(name: string): string[] {
    const parts = partsOf(name);
    // Some builders give the entries of layers absolute names.
    const isAbsolute = name.startsWith('/') && parts.length > 0 && !this.isLayered;
    if (isAbsolute || parts.includes('..')) throw leadsOutside(msg`the path ${shown(name)}`);
    requireStorable(parts);
    return parts;
  }

  put(parts: readonly string[], node: Node): void {
    const name = parts.at(-1);
    if (name === undefined) {
      if (node.type !== 'directory') throw refusal(msg`the archive's root is not a folder`);
      return;
    }
    const { folder, path } = this.#parentOf(parts);
    requireStorable([...path, name]);
    if (node.type === 'symlink') requireInside(parts, path.length, node.target);
    const before = folder.children.get(name);
    const isMerged = node.type === 'directory' && before?.type === 'directory';
    folder.children.set(name, isMerged ? { ...node, children: before.children } : node);
  }

  /** Creates the folders of a path that are missing. */
  makeFolders(parts: readonly string[]): void {
    this.#walk(parts, true);
  }

  /** Links are followed; the last one only if `follows`. */
  find(path: string, follows = true): Node | undefined {
    const parts = partsOf(path);
    if (follows) return this.#walk(parts, false)?.node;
    const parent = this.#walk(parts.slice(0, -1), false)?.node;
    return parent?.type === 'directory' ? parent.children.get(parts.at(-1) ?? '') : undefined;
  }

  /** Parents first, in the order of their names. */
  *entries(folder = this.root, prefix = ''): Generator<[string, Node]> {
    for (const name of [...folder.children.keys()].sort()) {
      const node = folder.children.get(name)!;
      yield [prefix + name, node];
      if (node.type === 'directory') yield* this.entries(node, `${prefix}${name}/`);
    }
  }

  #parentOf(parts: readonly string[]): { folder: Folder; path: string[] } {
    const found = this.#walk(parts.slice(0, -1), true);
    if (found?.node.type === 'directory') return { folder: found.node, path: found.path };
    throw refusal(msg`the path ${shown(parts.join('/'))} leads through a file or a link`);
  }

  #walk(parts: readonly string[], creates: boolean): { node: Node; path: string[] } | undefined {
    const pending = parts.toReversed();
    const path: string[] = [];
    const nodes: Node[] = [this.root];
    let hops = 0;
    for (let name = pending.pop(); name !== undefined; name = pending.pop()) {
      const folder = nodes.at(-1)!;
      if (folder.type !== 'directory') return undefined;
      if (name === '..') {
        if (path.pop() !== undefined) nodes.pop();
        continue;
      }
      const node = creates ? this.#touch(folder, name) : folder.children.get(name);
      if (node === undefined) return undefined;
      if (node.type !== 'symlink') {
        path.push(name);
        nodes.push(node);
        continue;
      }
      if (++hops > MAX_LINK_HOPS || (creates && !this.isLayered)) return undefined;
      if (node.target.startsWith('/')) [path.length, nodes.length] = [0, 1];
      pending.push(...partsOf(node.target).reverse());
    }
    return { node: nodes.at(-1)!, path };
  }

  #touch(folder: Folder, name: string): Node {
    return folder.children.getOrInsertComputed(name, () => {
      this.budget.addFile();
      return newFolder();
    });
  }
}

function requireStorable(parts: readonly string[]): void {
  const path = parts.join('/');
  if (path.includes('\uFFFD')) throw refusal(msg`the name ${shown(path)} is not UTF-8`);
  if (
    parts.length > MAX_DEPTH ||
    Buffer.byteLength(path) > MAX_PATH_BYTES ||
    parts.some((part) => Buffer.byteLength(part) > MAX_NAME_BYTES)
  ) {
    throw refusal(
      msg`the path ${shown(path)} is too long`,
      msg`A path has at most ${MAX_PATH_BYTES} bytes and ${MAX_DEPTH} levels, and a name ${MAX_NAME_BYTES} bytes.`,
    );
  }
}

/** An absolute target starts at the image's root. */
function requireInside(parts: readonly string[], folderDepth: number, target: string): void {
  const link = msg`the link ${shown(parts.join('/'))} to ${shown(target)}`;
  if (target === '' || target.includes('\uFFFD') || Buffer.byteLength(target) > MAX_PATH_BYTES) {
    throw refusal(msg`${link} has an invalid target`);
  }
  let depth = target.startsWith('/') ? 0 : folderDepth;
  for (const part of partsOf(target)) {
    depth += part === '..' ? -1 : 1;
    if (depth < 0) throw leadsOutside(link);
  }
}
