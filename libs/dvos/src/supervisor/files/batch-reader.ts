/** Examines and reads many small files in a thread of its own. */
import type { BigIntStats } from 'node:fs';
import { type Directory, O_PATH } from './directory.js';
import { FileThread } from './file-thread.js';

export interface OpenedFile {
  /** From after it was opened, when an NFS client has asked its server. */
  stats: BigIntStats;
  bytes: Uint8Array;
  /** Holds the file without opening it. */
  fd: number;
}

type Request =
  | { stat: Uint8Array[] }
  /** Without `maxBytes`, nothing is read. */
  | { open: { path: Uint8Array; maxBytes?: number }[] }
  | { close: number[] };

function serve(pathFlag: number): void {
  const fs = process.getBuiltinModule('node:fs');
  const port = process.getBuiltinModule('node:worker_threads').parentPort!;
  port.on('message', (request: Request) => {
    const results: (BigIntStats | OpenedFile | null)[] = [];
    if ('close' in request) for (const fd of request.close) fs.closeSync(fd);
    for (const path of 'stat' in request ? request.stat : []) {
      try {
        const stats = fs.lstatSync(Buffer.from(path), { bigint: true });
        results.push(stats);
        if (stats.isDirectory()) break;
      } catch {
        results.push(null);
      }
    }
    for (const { path, maxBytes } of 'open' in request ? request.open : []) {
      let [fd, file, result] = [-1, -1, null as OpenedFile | null];
      try {
        fd = fs.openSync(Buffer.from(path), pathFlag | fs.constants.O_NOFOLLOW);
        if (!fs.fstatSync(fd).isFile()) continue;
        file = fs.openSync(`/proc/self/fd/${fd}`, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK);
        const stats = fs.fstatSync(file, { bigint: true });
        if (maxBytes !== undefined && stats.size > maxBytes) continue;
        const bytes = Buffer.alloc(maxBytes === undefined ? 0 : Number(stats.size));
        if (bytes.length > 0 && fs.readSync(file, bytes, 0, bytes.length, 0) < bytes.length) continue;
        const after = fs.fstatSync(file, { bigint: true });
        if (after.mtimeNs === stats.mtimeNs && after.size === stats.size) result = { stats, bytes, fd };
      } catch {
        // The caller reads this file by itself, and then handles the error.
      } finally {
        if (file >= 0) fs.closeSync(file);
        if (fd >= 0 && result === null) fs.closeSync(fd);
        results.push(result);
      }
    }
    port.postMessage(results);
  });
}

/** It serves one call at a time. A null in a result stands for a file that failed, or changed while it was read. */
export class BatchReader implements AsyncDisposable {
  readonly #thread = new FileThread<Request>(serve, O_PATH);

  /** Follows no link. The result ends with the first directory. */
  async stat(parent: Directory, names: readonly string[]): Promise<(BigIntStats | null)[]> {
    const found = await this.#thread.call<(BigIntStats | null)[]>({
      stat: names.map((name) => parent.pathOf(name)),
    });
    return found.map((stats) => stats && withMethods(stats, parent));
  }

  /** Gives `use` the regular files, which stay held until it ends. */
  async open<T>(
    parent: Directory,
    files: readonly { name: string; maxBytes?: number }[],
    use: (opened: (OpenedFile | null)[]) => Promise<T>,
  ): Promise<T> {
    if (files.length === 0) return use([]);
    const open = files.map(({ name, maxBytes }) => ({ path: parent.pathOf(name), maxBytes }));
    const opened = await this.#thread.call<(OpenedFile | null)[]>({ open });
    for (const file of opened) if (file) withMethods(file.stats, parent);
    try {
      return await use(opened);
    } finally {
      await this.#thread.call({ close: opened.flatMap((file) => file?.fd ?? []) });
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#thread[Symbol.asyncDispose]();
  }
}

/** A message between threads has only the fields of an object. */
const withMethods = (stats: BigIntStats, { inode }: Directory): BigIntStats =>
  Object.setPrototypeOf(stats, Object.getPrototypeOf(inode.stats));
