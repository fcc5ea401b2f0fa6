/** Creates many small files in a thread of its own. */
import { type Directory, isRoot, secondsOf } from './directory.js';
import { FileThread } from './file-thread.js';

export interface NewFile {
  bytes: Uint8Array;
  mode: number;
  modifiedMs: number;
  /** By default, that of its directory's new files. */
  owner?: [uid: number, gid: number];
}

type Request = (Omit<NewFile, 'modifiedMs'> & { path: Uint8Array; seconds: number })[];
type Failure = ({ index: number } & Pick<NodeJS.ErrnoException, 'code' | 'errno' | 'syscall'>) | null;

function serve(): void {
  const fs = process.getBuiltinModule('node:fs');
  const port = process.getBuiltinModule('node:worker_threads').parentPort!;
  port.on('message', (files: Request) => {
    let index = 0;
    try {
      for (const { path, bytes, owner, mode, seconds } of files) {
        const fd = fs.openSync(Buffer.from(path), 'wx', 0o600);
        try {
          fs.writeFileSync(fd, bytes);
          // NFS sends the data with the next change of attributes, so the time comes last.
          if (owner) fs.fchownSync(fd, ...owner);
          fs.fchmodSync(fd, mode);
          fs.futimesSync(fd, seconds, seconds);
        } finally {
          fs.closeSync(fd);
        }
        index++;
      }
      port.postMessage(null);
    } catch (error) {
      const { code, errno, syscall } = error as NodeJS.ErrnoException;
      port.postMessage({ index, code, errno, syscall });
    }
  });
}

export class BatchWriter<Key> implements AsyncDisposable {
  #thread: FileThread<Request> | undefined;
  #files: Request = [];
  #keys: Key[] = [];

  /** @param explain turns the host's error about one file into the caller's */
  constructor(private readonly explain: (error: Error, key: Key) => unknown) {}

  /** The name must be new, and `parent` must stay open until the next flush. No file becomes setuid or setgid. */
  add(key: Key, parent: Directory, name: string, { bytes, mode, modifiedMs, owner }: NewFile): void {
    this.#files.push({
      // A message carries the whole buffer behind a view.
      path: new Uint8Array(parent.pathOf(name)),
      bytes: new Uint8Array(bytes),
      mode: mode & 0o1777,
      seconds: secondsOf(modifiedMs),
      owner: owner ?? (isRoot() ? [parent.owner, parent.owner] : undefined),
    });
    this.#keys.push(key);
  }

  async flush(): Promise<void> {
    const [files, keys] = [this.#files, this.#keys];
    if (files.length === 0) return;
    [this.#files, this.#keys] = [[], []];
    this.#thread ??= new FileThread(serve);
    const failure = await this.#thread.call<Failure>(files);
    if (failure) throw this.explain(Object.assign(new Error(failure.code), failure), keys[failure.index]!);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#thread?.[Symbol.asyncDispose]();
  }
}
