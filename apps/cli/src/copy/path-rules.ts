/** The path syntax of POSIX or Windows. Every local path with a name from the server is made here. */
import { readdirSync } from 'node:fs';
import { posix, win32 } from 'node:path';
import { valueOr } from '@drvs/contracts';
import { Failure } from '../failure.js';

/** See "Naming Files, Paths, and Namespaces" in Microsoft's documentation. A colon would name a drive or a data stream. */
const WINDOWS_CHARACTER = /[<>:"\\|?*]|[^ -\u{10ffff}]/u;
const WINDOWS_DEVICE = /^(con|prn|aux|nul|conin\$|conout\$|(com|lpt)[0-9¹²³]) *(\.|$)/i;
const REMEDY = 'Copy it alone to a name of your choice, or rename it in the DRVM.';

export class PathRules {
  readonly #path: typeof posix;

  constructor(readonly isWindows: boolean) {
    this.#path = isWindows ? win32 : posix;
  }

  /** Whether the text begins with a drive, as `C:\data` and `C:data` do. */
  hasDrive(text: string): boolean {
    return this.isWindows && /^[a-z]:/i.test(text);
  }

  /** The name that a source gets inside an existing directory. Null for a root, `.` and `..`: their contents are copied. */
  nameOf(source: string): string | null {
    const name = this.#path.basename(source);
    return name === '' || name === '.' || name === '..' ? null : name;
  }

  /** The directory that a file at this path would be in. A path that ends in a separator is that directory. */
  directoryOf(path: string): string {
    return path.endsWith('/') || path.endsWith(this.#path.sep) ? path : this.#path.dirname(path);
  }

  /** Joins a directory and the name of one of its entries. A name from the server needs `below`. */
  join(directory: string, name: string): string {
    // Not posix.join: it would resolve `link/..` differently from the system.
    if (!this.isWindows) return `${directory}/${name}`;
    return win32.join(directory.endsWith(':') ? `${directory}.` : directory, name);
  }

  /** @returns a path directly in the directory. @throws Failure InvalidInput if no file here can have that name */
  below(directory: string, name: string): string {
    const refusal = this.#refusalOf(name);
    if (refusal !== null) throw new Failure('InvalidInput', refusal, { hint: REMEDY });
    return this.join(directory, name);
  }

  /** The name, or a similar one that a file here can have. For default and temporary names, which need not be exact. */
  usableName(name: string): string {
    return this.#refusalOf(name) === null ? name : `_${name.replace(/[^\p{L}\p{N}.-]|\.$/gu, '_')}`;
  }

  /** The target of a DRVM's link, for a link here. @throws Failure InvalidInput */
  linkFromDrvm(target: string): string {
    const isFine = (name: string): boolean => /^\.{0,2}$/.test(name) || this.#refusalOf(name) === null;
    // Windows would take `//host/share` for a file server, and sign in to it.
    if (!this.isWindows || (!target.startsWith('/') && target.split('/').every(isFine))) return target;
    throw new Failure('InvalidInput', `the link's target ${target} has no meaning on Windows`);
  }

  /** The target of a link here, for a link in a DRVM. @throws Failure InvalidInput */
  linkToDrvm(target: string): string {
    if (!this.isWindows) return target;
    if (win32.parse(target).root === '') return target.replaceAll('\\', '/');
    throw new Failure('InvalidInput', `the link's target ${target} has no meaning in a DRVM`);
  }

  /** The shells of Windows leave `*` and `?` to the program. They are expanded in the last component, if anything matches. */
  expand(source: string, list: (directory: string) => string[] = readdirSync): string[] {
    const pattern = this.#path.basename(source);
    if (!this.isWindows || !/[*?]/.test(pattern)) return [source];
    const escaped = pattern.replace(/[$()+.[\]^{|}]/g, '\\$&');
    const matcher = new RegExp(`^${escaped.replaceAll('?', '.').replace(/\*+/g, '.*')}$`, 'iu');
    const directory = win32.dirname(source);
    const names = valueOr(() => list(directory), []).filter((name) => matcher.test(name));
    return names.length === 0 ? [source] : names.sort().map((name) => this.join(directory, name));
  }

  #refusalOf(name: string): string | null {
    if (/^\.{0,2}$|[/\0]/.test(name)) return `"${name}" is not a file name`;
    if (!this.isWindows) return null;
    const character = WINDOWS_CHARACTER.exec(name)?.[0];
    if (character !== undefined)
      return `Windows does not allow ${character < ' ' ? 'a control character' : character} in a name`;
    if (/[. ]$/.test(name)) return 'Windows does not allow a dot or a space at the end of a name';
    return WINDOWS_DEVICE.test(name) ? `Windows reserves the name ${name} for a device` : null;
  }
}

export const localPaths = new PathRules(process.platform === 'win32');
/** A DRVM's paths are POSIX paths on every machine. */
export const drvmPaths = new PathRules(false);
