/** An image's root, in memory. Symbolic links are resolved here, so they cannot lead to the host. */
import { type Budget, refusal, shown } from './budget.js';
import type { Extent } from './spool.js';

export interface Folder {
  type: 'directory';
  mtime: number;
  children: Map<string, Child>;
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

interface Child {
  node: Node;
  /** The last layer that wrote it, or wrote below it. */
  layer: number;
}

/** Linux's limits, with room for the folder that the image is unpacked into. */
const MAX_PATH_BYTES = 3_500;
const MAX_NAME_BYTES = 255;
const MAX_DEPTH = 128;
const MAX_LINK_HOPS = 40;
/** OCI image specification, "Whiteouts". */
const WHITEOUT = '.wh.';
const OPAQUE_WHITEOUT = '.wh..wh..opq';

export const newFolder = (mtime = 0): Folder => ({ type: 'directory', mtime, children: new Map() });

const partsOf = (path: string): string[] => path.split('/').filter((part) => part !== '' && part !== '.');
const leadsOutside = (what: string) => refusal(`${what} leads outside the image`);

export class Tree {
  readonly root = newFolder();
  #layer = 0;

  constructor(readonly budget: Budget) {}

  /** What follows is a layer, which may delete, and may write through links, as container engines allow. */
  startLayer(): void {
    this.#layer++;
  }

  /** The checked parts of an entry's name. */
  parse(name: string): string[] {
    const parts = partsOf(name);
    // Some builders give the entries of layers absolute names.
    const isAbsolute = name.startsWith('/') && parts.length > 0 && this.#layer === 0;
    if (isAbsolute || parts.includes('..')) throw leadsOutside(`the path ${shown(name)}`);
    requireStorable(parts);
    return parts;
  }

  /** @returns false when the entry is no whiteout */
  applyWhiteout(parts: readonly string[]): boolean {
    const name = parts.at(-1) ?? '';
    if (this.#layer === 0 || !name.startsWith(WHITEOUT)) return false;
    const { folder } = this.#parentOf(parts);
    const names = name === OPAQUE_WHITEOUT ? [...folder.children.keys()] : [name.slice(WHITEOUT.length)];
    for (const hidden of names) this.#removeLower(folder, hidden);
    return true;
  }

  put(parts: readonly string[], node: Node): void {
    const name = parts.at(-1);
    if (name === undefined) {
      if (node.type !== 'directory') throw refusal("the archive's root is not a folder");
      return;
    }
    const { folder, path } = this.#parentOf(parts);
    requireStorable([...path, name]);
    if (node.type === 'symlink') requireInside(parts, path.length, node.target);
    const before = folder.children.get(name)?.node;
    const isMerged = node.type === 'directory' && before?.type === 'directory';
    folder.children.set(name, {
      node: isMerged ? { ...node, children: before.children } : node,
      layer: this.#layer,
    });
  }

  /** Links are followed; the last one only if `follows`. */
  find(path: string, follows = true): Node | undefined {
    const parts = partsOf(path);
    if (follows) return this.#walk(parts, false)?.node;
    const parent = this.#walk(parts.slice(0, -1), false)?.node;
    return parent?.type === 'directory' ? parent.children.get(parts.at(-1) ?? '')?.node : undefined;
  }

  /** Parents first, in the order of their names. */
  *entries(folder = this.root, prefix = ''): Generator<[string, Node]> {
    for (const name of [...folder.children.keys()].sort()) {
      const { node } = folder.children.get(name)!;
      yield [prefix + name, node];
      if (node.type === 'directory') yield* this.entries(node, `${prefix}${name}/`);
    }
  }

  #parentOf(parts: readonly string[]): { folder: Folder; path: string[] } {
    const found = this.#walk(parts.slice(0, -1), true);
    if (found?.node.type === 'directory') return { folder: found.node, path: found.path };
    throw refusal(`the path ${shown(parts.join('/'))} leads through a file or a link`);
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
      const node = creates ? this.#touch(folder, name) : folder.children.get(name)?.node;
      if (node === undefined) return undefined;
      if (node.type !== 'symlink') {
        path.push(name);
        nodes.push(node);
        continue;
      }
      if (++hops > MAX_LINK_HOPS || (creates && this.#layer === 0)) return undefined;
      if (node.target.startsWith('/')) [path.length, nodes.length] = [0, 1];
      pending.push(...partsOf(node.target).reverse());
    }
    return { node: nodes.at(-1)!, path };
  }

  #touch(folder: Folder, name: string): Node {
    let child = folder.children.get(name);
    if (child === undefined) {
      this.budget.addFile();
      child = { node: newFolder(), layer: this.#layer };
      folder.children.set(name, child);
    }
    if (child.node.type === 'directory') child.layer = this.#layer;
    return child.node;
  }

  /** A whiteout hides only what lower layers wrote. */
  #removeLower(folder: Folder, name: string): void {
    const child = folder.children.get(name);
    if (child === undefined) return;
    if (child.layer < this.#layer) folder.children.delete(name);
    else if (child.node.type === 'directory') {
      for (const inner of [...child.node.children.keys()]) this.#removeLower(child.node, inner);
    }
  }
}

function requireStorable(parts: readonly string[]): void {
  const path = parts.join('/');
  if (path.includes('\uFFFD')) throw refusal(`the name ${shown(path)} is not UTF-8`);
  if (
    parts.length > MAX_DEPTH ||
    Buffer.byteLength(path) > MAX_PATH_BYTES ||
    parts.some((part) => Buffer.byteLength(part) > MAX_NAME_BYTES)
  ) {
    throw refusal(
      `the path ${shown(path)} is too long`,
      `A path has at most ${MAX_PATH_BYTES} bytes and ${MAX_DEPTH} levels, and a name ${MAX_NAME_BYTES} bytes.`,
    );
  }
}

/** An absolute target starts at the image's root. */
function requireInside(parts: readonly string[], folderDepth: number, target: string): void {
  const link = `the link ${shown(parts.join('/'))} to ${shown(target)}`;
  if (target === '' || target.includes('\uFFFD') || Buffer.byteLength(target) > MAX_PATH_BYTES) {
    throw refusal(`${link} has an invalid target`);
  }
  let depth = target.startsWith('/') ? 0 : folderDepth;
  for (const part of partsOf(target)) {
    depth += part === '..' ? -1 : 1;
    if (depth < 0) throw leadsOutside(link);
  }
}
