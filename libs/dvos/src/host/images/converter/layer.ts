/**
 * The entries of one layer, kept until it has been read: its whiteouts hide what the lower layers wrote, wherever they stand
 * in it (OCI image specification, "Whiteouts"). So all of them are resolved in the lower layers' tree, before anything changes.
 */
import type { Node, Tree } from './tree.js';

const WHITEOUT = '.wh.';
const OPAQUE_WHITEOUT = '.wh..wh..opq';

const pathOf = (...parts: string[]): string => parts.filter((part) => part !== '').join('/');

export class Layer {
  /** A hard link finds its file when its turn comes. */
  readonly #entries: [path: string, node: Node | (() => Node)][] = [];
  /** The names of the whiteouts, by the path of their folder. */
  readonly #whiteouts = new Map<string, Set<string>>();
  /** By path, whether the layer has a folder or something else there. */
  readonly #isFolder = new Map<string, boolean>();

  constructor(private readonly tree: Tree) {}

  /** @returns false when the entry is no whiteout */
  addWhiteout(parts: readonly string[]): boolean {
    const name = parts.at(-1) ?? '';
    if (!name.startsWith(WHITEOUT)) return false;
    const folder = pathOf(...parts.slice(0, -1));
    this.#whiteouts.set(folder, (this.#whiteouts.get(folder) ?? new Set<string>()).add(name));
    return true;
  }

  add(parts: readonly string[], node: Node | (() => Node)): void {
    const path = pathOf(...parts);
    this.#entries.push([path, node]);
    this.#isFolder.set(path, typeof node !== 'function' && node.type === 'directory');
  }

  apply(): void {
    const { tree } = this;
    const effective = [...this.#whiteouts]
      .filter(([path]) => !this.#isReplaced(path))
      .map(([path, names]) => ({ path, names, folder: tree.find(path) }));
    for (const { names, folder } of effective) {
      if (folder?.type !== 'directory') continue;
      if (names.has(OPAQUE_WHITEOUT)) folder.children.clear();
      for (const name of names) folder.children.delete(name.slice(WHITEOUT.length));
    }
    for (const [path, node] of this.#entries)
      tree.put(tree.parse(path), typeof node === 'function' ? node() : node);
    // As every entry does, a whiteout implies its folder.
    for (const { path, folder } of effective) if (folder === undefined) tree.makeFolders(tree.parse(path));
  }

  /** Whether this layer hides or replaces a folder or one above it. Nothing of the lower layers is then left below it. */
  #isReplaced(folder: string): boolean {
    let parent = '';
    for (const name of this.tree.parse(folder)) {
      const path = pathOf(parent, name);
      const hidden = this.#whiteouts.get(parent);
      if (hidden?.has(OPAQUE_WHITEOUT) || hidden?.has(WHITEOUT + name)) return true;
      const isFolder = this.#isFolder.get(path);
      if (isFolder === false || (isFolder && this.tree.find(path, false)?.type !== 'directory')) return true;
      parent = path;
    }
    return false;
  }
}
