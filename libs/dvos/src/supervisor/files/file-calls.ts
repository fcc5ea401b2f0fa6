/** The file operations that Node lacks, served by native/host/file-calls.c. Those with ids need a process of root. */
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { openSync, readlinkSync, unlinkSync } from 'node:fs';
import { Socket } from 'node:net';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import type { HostIds } from './acting-as.js';
import { type Inode, systemError, unless } from './directory.js';
import type { PoolShell } from './pool-shell.js';

/** The code of a failure that has left the target of `overwrite` partly written. */
export const PARTLY_WRITTEN = 'ENOTRECOVERABLE';
const CODES = Object.entries({ ...constants.errno, [PARTLY_WRITTEN]: 131 });
/** In place of errno: the result continues in another line. */
const CONTINUES = '-1';

let ownPid: string | undefined;
function pathOf(inode: Pick<Inode, 'path'>): string {
  ownPid ??= readlinkSync('/proc/self');
  return inode.path.replace('self', ownPid);
}
const listOf = ({ uid, gid, groups }: HostIds): string => [uid, gid, ...groups].join();

export class FileCalls {
  readonly #pending = new Map<number, { hex: string; settle: (errno: number, hex: string) => void }>();
  #lastId = 0;
  #isClosed = false;

  /** Call it before any file of the pool is open (see pool-shell.ts). @param onEnd no call is answered after it */
  static spawn(program: string, onEnd: () => void): FileCalls {
    const child = spawn(program, { cwd: '/', stdio: ['pipe', 'pipe', 'inherit'] });
    child.on('error', onEnd).on('exit', onEnd).stdin.on('error', onEnd);
    return new FileCalls(child.stdin, child.stdout);
  }

  /** For a process that must not fork. The shell starts the program, and two FIFOs lead to it. */
  static async through(shell: PoolShell, program: string): Promise<FileCalls> {
    const paths = ['requests', 'responses'].map((name) => join(tmpdir(), `drvs-${name}-${randomUUID()}`));
    const { code, line } = await shell.run('mkfifo -m 600 "$@"', ...paths);
    if (code !== 0) throw new Error(`${program} cannot be connected: ${line}`);
    // With both directions, opening a FIFO does not wait for its other end.
    const fds = paths.map((path) => openSync(path, 'r+'));
    const requests = new Socket({ fd: fds[0], readable: false, writable: true });
    const calls = new FileCalls(requests, new Socket({ fd: fds[1], readable: true, writable: false }));
    void shell.run('"$1" <"$2" >"$3"', program, ...paths).then(() => calls.close());
    try {
      // A response shows that the program has opened both.
      await calls.attributeNames({ path: '/proc' });
      return calls;
    } finally {
      for (const path of paths) unlinkSync(path);
    }
  }

  private constructor(
    private readonly requests: Writable,
    private readonly responses: Readable,
  ) {
    createInterface(responses).on('line', (line) => {
      const [id, errno, hex] = line.split(' ');
      const call = this.#pending.get(Number(id));
      if (!call) return;
      call.hex += hex;
      if (errno === CONTINUES) return;
      this.#pending.delete(Number(id));
      call.settle(Number(errno), call.hex);
    });
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Ends the program. Unanswered calls fail. */
  close(): void {
    this.#isClosed = true;
    this.requests.destroy();
    this.responses.destroy();
    for (const { settle } of this.#pending.values()) settle(constants.errno.EIO, '');
    this.#pending.clear();
  }

  /** Here and in the other calls, `%XX` in a name stands for a byte. */
  async attributeNames(file: Pick<Inode, 'path'>): Promise<string[]> {
    const list = await this.#call('list', file).catch(unless('ENOTSUP'));
    const escaped = (byte: string): string => `%${Buffer.from(byte, 'latin1').toString('hex')}`;
    return (list?.toString('latin1').split('\0') ?? [])
      .filter(Boolean)
      .map((name) => name.replace(/[^!-~]|[%=]/g, escaped));
  }

  attribute(file: Pick<Inode, 'path'>, name: string): Promise<Buffer | null> {
    return this.#call('get', file, name).catch(unless('ENODATA', 'ENOTSUP'));
  }

  async setAttribute(file: Inode, name: string, value: Buffer): Promise<void> {
    await this.#call('set', file, name, `x${value.toString('hex')}`);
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
    if (this.#isClosed) return Promise.reject(systemError('EIO'));
    const id = ++this.#lastId;
    // A backup asks about many files at once, and each write would wake the program.
    this.requests.cork();
    process.nextTick(() => this.requests.uncork());
    this.requests.write(`${[id, operation, pathOf(file), ...args].join(' ')}\n`);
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
