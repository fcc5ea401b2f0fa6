/** The file operations that Node lacks, served by native/host/file-calls.c. Only a process of root can use them. */
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { constants } from 'node:os';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import type { HostIds } from './acting-as.js';
import { type Inode, systemError, unless } from './directory.js';

/** The code of a failure that has left the target of `overwrite` partly written. */
export const PARTLY_WRITTEN = 'ENOTRECOVERABLE';
const CODES = Object.entries({ ...constants.errno, [PARTLY_WRITTEN]: 131 });
/** In place of errno: the result continues in another line. */
const CONTINUES = '-1';

const pathOf = (inode: Pick<Inode, 'path'>): string => inode.path.replace('self', String(process.pid));
const listOf = ({ uid, gid, groups }: HostIds): string => [uid, gid, ...groups].join();

export class FileCalls {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  readonly #pending = new Map<number, { hex: string; settle: (errno: number, hex: string) => void }>();
  #lastId = 0;

  /** Create it before any file of the pool is open (see pool-shell.ts). @param onEnd no call is answered after it */
  constructor(program: string, onEnd: () => void) {
    this.#child = spawn(program, { cwd: '/', stdio: ['pipe', 'pipe', 'inherit'] });
    this.#child.on('error', onEnd).on('exit', onEnd).stdin.on('error', onEnd);
    createInterface(this.#child.stdout).on('line', (line) => {
      const [id, errno, hex] = line.split(' ');
      const call = this.#pending.get(Number(id))!;
      call.hex += hex;
      if (errno === CONTINUES) return;
      this.#pending.delete(Number(id));
      call.settle(Number(errno), call.hex);
    });
  }

  attribute(file: Pick<Inode, 'path'>, name: string): Promise<Buffer | null> {
    return this.#call('get', file, name).catch(unless('ENODATA', 'ENOTSUP'));
  }

  async setAttribute(file: Inode, name: string, value: Buffer): Promise<void> {
    await this.#call('set', file, name, value.toString('hex'));
  }

  async removeAttribute(file: Inode, name: string): Promise<void> {
    await this.#call('set', file, name).catch(unless('ENODATA', 'ENOTSUP'));
  }

  /** Gives `draft` the group, mode, ACL and other extended attributes of `target`. */
  async takeAttributes(ids: HostIds, draft: Inode, target: Inode): Promise<void> {
    await this.#call('attributes', draft, listOf(ids), pathOf(target));
  }

  /** Writes the bytes of `draft` into `target`, once it is certain that they fit. It continues if this process ends. */
  async overwrite(ids: HostIds, draft: Inode, target: Inode): Promise<void> {
    await this.#call('contents', draft, listOf(ids), pathOf(target));
  }

  /** Gives the group the owner's permissions on everything in `directory` that belongs to `ids`. */
  async shareWithGroup(ids: HostIds, directory: Inode): Promise<void> {
    await this.#call('share', directory, listOf(ids));
  }

  #call(operation: string, file: Pick<Inode, 'path'>, ...args: string[]): Promise<Buffer> {
    const id = ++this.#lastId;
    this.#child.stdin.write(`${[id, operation, pathOf(file), ...args].join(' ')}\n`);
    return new Promise((resolve, reject) => {
      const settle = (errno: number, hex: string): void => {
        const [code = 'EIO'] = CODES.find(([, number]) => number === errno) ?? [];
        if (errno === 0) resolve(Buffer.from(hex, 'hex'));
        else reject(Object.assign(systemError(code), { syscall: operation }));
      };
      this.#pending.set(id, { hex: '', settle });
    });
  }
}
