import { randomBytes, type ScryptOptions, scrypt, timingSafeEqual } from 'node:crypto';
import { promisify } from 'node:util';
import { DrvsError } from '@drvs/contracts';
import { EACCES, ENOENT, EPERM, OK } from '@drvs/drvmm-core';
import { SerialQueue } from '@drvs/drvmm-core/async';
import { type Credentials, MAX_GROUPS, ROOT_UID } from '../../abi/credentials.js';
import type { ProcessTerms } from '../../abi/process-terms.js';
import { readSettings } from '../../storage/files/settings-file.js';
import type { VfsControl } from '../../storage/vfs/control.js';
import { limitsAtLogin, quotaAtLogin } from './user-limits.js';

const PASSWD = '/etc/passwd';
const GROUP = '/etc/group';
const SHADOW = '/etc/shadow';
const LIMITS = '/etc/limits.conf';
/** What a DRVM without users has. */
const ROOT_ACCOUNT = 'root:x:0:0:root:/home/root:/bin/sh\n';
const ROOT_GROUP = 'root:x:0:\n';

/**
 * The strength that OWASP's Password Storage Cheat Sheet has for 16 MiB: a tenth of a second or two for each guess.
 * ln is the logarithm of N.
 */
const STRENGTH = { ln: 14, r: 8, p: 5 };
const SALT_BYTES = 16;
const HASH_BYTES = 32;
const HASH = /^\$scrypt\$ln=(\d+),r=(\d+),p=(\d+)\$([\w+/]+)\$([\w+/]+)$/;

const derive: (password: string, salt: Buffer, length: number, options: ScryptOptions) => Promise<Buffer> =
  promisify(scrypt);

const hashOf = (password: string, salt: Buffer, { ln, r, p }: typeof STRENGTH, bytes: number) =>
  derive(password, salt, bytes, { N: 2 ** ln, r, p, maxmem: 256 * r * 2 ** ln });

const base64 = (bytes: Buffer): string => bytes.toString('base64').replace(/=+$/, '');

interface Account {
  readonly uid: number;
  readonly gid: number;
}

/**
 * The users of a DRVM, from its /etc/passwd and /etc/group, and their passwords: of each, /etc/shadow has a hash by scrypt in the
 * usual notation. They are checked here, so that no program needs more rights than who runs it has.
 */
export class Accounts {
  readonly #vfs: VfsControl;
  /** Password checks run one at a time: guessing in many processes is no faster. */
  readonly #queue = new SerialQueue();

  constructor(vfs: VfsControl) {
    this.#vfs = vfs;
  }

  /** Makes a process that user's. Root needs no password. @returns who it is then; ENOENT or EACCES */
  async login(name: string, password: string, { euid }: Credentials): Promise<Credentials | number> {
    const account = this.#find(name);
    if (account === null) return ENOENT;
    if (euid !== ROOT_UID && !(await this.#isRight(name, password))) return EACCES;
    const { uid, gid } = account;
    return { uid, euid: uid, suid: uid, gid, egid: gid, sgid: gid, groups: this.#groupsOf(name) };
  }

  /** The limits of a process that becomes this user's. Root has only those that name it. */
  termsOf(name: string, { uid, gid, groups }: Credentials, present: ProcessTerms): ProcessTerms {
    const own = this.#lines(GROUP).filter(([, , each]) => [gid, ...groups].includes(Number(each)));
    const shared = uid === ROOT_UID ? [] : ['*', ...own.map(([group]) => `@${group}`)];
    const text = readSettings(this.#vfs, LIMITS);
    const domains = [...shared, name];
    const bytes = quotaAtLogin(text, domains);
    const quota = bytes === null ? present.quota : { uid, bytes };
    return { ...present, limits: limitsAtLogin(text, domains, present.limits), quota };
  }

  /** Who is not root changes only the own password, and has to know the former one. @returns OK, ENOENT, EPERM or EACCES */
  async setPassword(
    name: string,
    former: string,
    password: string,
    { uid, euid }: Credentials,
  ): Promise<number> {
    const account = this.#find(name);
    if (account === null) return ENOENT;
    if (euid !== ROOT_UID && uid !== account.uid) return EPERM;
    if (euid !== ROOT_UID && !(await this.#isRight(name, former))) return EACCES;
    const salt = randomBytes(SALT_BYTES);
    const hash = await this.#queue.run(() => hashOf(password, salt, STRENGTH, HASH_BYTES));
    const { ln, r, p } = STRENGTH;
    const text = `$scrypt$ln=${ln},r=${r},p=${p}$${base64(salt)}$${base64(hash)}`;
    const others = this.#lines(SHADOW).filter(([each]) => each !== name);
    this.#write(SHADOW, [...others, [name, text]]);
    return OK;
  }

  /** Who has no password is nobody but root's to become. */
  async #isRight(name: string, password: string): Promise<boolean> {
    const [, text = ''] = this.#lines(SHADOW).find(([each]) => each === name) ?? [];
    const [, ln, r, p, salt = '', hash = ''] = HASH.exec(text) ?? [];
    if (hash === '') return false;
    const strength = { ln: Number(ln), r: Number(r), p: Number(p) };
    const expected = Buffer.from(hash, 'base64');
    const found = await this.#queue.run(() =>
      hashOf(password, Buffer.from(salt, 'base64'), strength, expected.length),
    );
    return timingSafeEqual(found, expected);
  }

  #find(name: string): Account | null {
    const [, , uid, gid] = this.#lines(PASSWD).find(([each]) => each === name) ?? [];
    const account = { uid: Number(uid), gid: Number(gid) };
    return isId(account.uid) && isId(account.gid) ? account : null;
  }

  #groupsOf(name: string): number[] {
    return this.#lines(GROUP)
      .filter(([, , gid, members = '']) => isId(Number(gid)) && members.split(',').includes(name))
      .map(([, , gid]) => Number(gid))
      .slice(0, MAX_GROUPS);
  }

  /** The fields of each line; none where there is no such file. */
  #lines(path: string): string[][] {
    return readSettings(this.#vfs, path)
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => line.split(':'));
  }

  /** Whole or not at all, for nobody but root. */
  #write(path: string, lines: readonly string[][]): void {
    const text = lines.map((fields) => `${fields.join(':')}\n`).join('');
    this.#vfs.writeFile(`${path}.new`, Buffer.from(text), { truncate: true, mode: 0o600 });
    this.#vfs.rename(`${path}.new`, path);
  }
}

const isId = (value: number): boolean => Number.isInteger(value) && value >= 0 && value < 2 ** 31;

/** Where there are no accounts yet, root's, and a /tmp for everybody. A DRVM whose disk is full starts without. */
export function installAccounts(vfs: VfsControl): void {
  try {
    vfs.makeDirectory('/etc', true);
    if (vfs.list('/etc').some(({ path, size }) => path === PASSWD && size > 0)) return;
    vfs.chmod('/tmp', 0o1777);
    vfs.writeFile(GROUP, Buffer.from(ROOT_GROUP), { truncate: true });
    vfs.writeFile(PASSWD, Buffer.from(ROOT_ACCOUNT), { truncate: true });
  } catch (error) {
    if (!(error instanceof DrvsError && error.code === 'InsufficientResources')) throw error;
  }
}
