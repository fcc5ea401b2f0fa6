/**
 * The configuration files of /etc/drvs: one `KEY=value` per line, with the names of the environment variables.
 * A value may be in single or double quotes. Nothing is escaped or expanded, and `#` after a space starts a comment.
 */
import { InputError, quoted } from '../input-error.js';
import { nearestKey } from './nearest-key.js';
import { decodeText } from './text-files.js';

const MAX_FILE_BYTES = 64 * 1024;
const LINE_BREAK = /\r\n|\r|\n/;
/** Spaces, and the invisible marks that text pasted from a web page can bring. */
const MARGINS = /^[\s\p{Cf}]+|(?<![\s\p{Cf}])[\s\p{Cf}]+$/gu;
const COMMENT = /^([#;]|$)/;
const ASSIGNMENT = /^(?:export\s+)?([\w.-]+)\s*=(.*)$/s;
const QUOTED = /^(?:"([^"]*)"|'([^']*)')(?:\s+#.*)?$/s;

/** Names the file and the line. It never quotes a value, which may be a password. */
export class SettingsError extends Error {
  override readonly name = 'SettingsError';

  constructor(
    message: string,
    readonly hint: string,
  ) {
    super(message);
  }
}

/** What a schema says about a value; a zod issue is one. */
export interface ValueIssue {
  code: string;
  message: string;
  expected?: string;
  origin?: string;
  minimum?: number | bigint;
  maximum?: number | bigint;
  values?: readonly unknown[];
}

export class SettingsFile {
  readonly #entries = new Map<string, { value: string; line: number }>();
  readonly #lines: string[];

  /** @throws SettingsError for the first line that is not a comment or a setting of `keys` */
  constructor(
    readonly path: string,
    text: string,
    keys: readonly string[],
  ) {
    this.#lines = text.split(LINE_BREAK);
    for (const [index, line] of this.#lines.entries()) {
      const content = line.replace(MARGINS, '');
      if (!COMMENT.test(content)) this.#add(content, index + 1, keys);
    }
  }

  /**
   * @param readFile `readFileSync`
   * @throws SettingsError
   */
  static read(path: string, readFile: (path: string) => Uint8Array, keys: readonly string[]): SettingsFile {
    let text: string;
    try {
      const bytes = readFile(path);
      if (bytes.length > MAX_FILE_BYTES)
        throw new SettingsError(`${path}: the file is larger than 64 KiB`, 'Name a configuration file.');
      text = decodeText(bytes);
    } catch (error) {
      if (error instanceof SettingsError) throw error;
      if (error instanceof InputError) throw new SettingsError(`${path}: ${error.message}`, error.hint);
      const { code, message } = error as Error & { code?: string };
      const hint = code === 'EACCES' ? 'Run the command with sudo.' : 'Create the file, or name another.';
      throw new SettingsError(`${path} cannot be read: ${message}`, hint);
    }
    return new SettingsFile(path, text, keys);
  }

  /** An empty value is one that is not set. */
  get values(): Record<string, string> {
    return Object.fromEntries(
      [...this.#entries].flatMap(([key, { value }]) => (value ? [[key, value]] : [])),
    );
  }

  /** The error for a value of this file that a schema rejected, or for a required key that it lacks. */
  reject(key: string, issue: ValueIssue): SettingsError {
    const entry = this.#entries.get(key);
    if (!entry?.value)
      return new SettingsError(`${this.path}: ${key} is not set`, `Add a line ${key}=VALUE.`);
    return this.#error(entry.line, `${key} ${requirement(issue)}`, 'Correct the value, or remove the line.');
  }

  /** The text with these values set: each in its line, else below the comment that shows it, else at the end. */
  textWith(values: Readonly<Record<string, string>>): string {
    const lines = [...this.#lines];
    if (lines.at(-1) === '') lines.pop();
    for (const [key, value] of Object.entries(values)) {
      const entry = this.#entries.get(key);
      if (entry?.value === value) continue;
      const setting = `${key}=${written(key, value)}`;
      const example = lines.findIndex((line) => line.startsWith(`#${key}=`));
      if (entry) lines[entry.line - 1] = setting;
      else if (example >= 0) lines[example] += `\n${setting}`;
      else lines.push(setting);
    }
    return `${lines.join('\n')}\n`;
  }

  #add(content: string, line: number, keys: readonly string[]): void {
    const [, key, text] = ASSIGNMENT.exec(content) ?? [];
    if (key === undefined || text === undefined)
      throw this.#error(line, 'this is not a setting', 'Write KEY=value, or start a comment with #.');
    if (!keys.includes(key)) {
      const nearest = nearestKey(key, keys);
      const hint = nearest ? `Did you mean ${nearest}?` : `The settings are ${keys.join(', ')}.`;
      throw this.#error(line, `there is no setting ${quoted(key)}`, hint);
    }
    const earlier = this.#entries.get(key);
    if (earlier) throw this.#error(line, `${key} is also set in line ${earlier.line}`, 'Remove one of them.');
    this.#entries.set(key, { value: this.#value(key, text, line), line });
  }

  #value(key: string, text: string, line: number): string {
    const trimmed = text.trim();
    if (/^[“”„‘’«]/.test(trimmed))
      throw this.#error(line, `${key} has typographic quotes`, 'Use straight quotes ("), or none.');
    if (!/^["']/.test(trimmed)) return text.replace(/\s#.*/s, '').trim();
    const [, double, single] = QUOTED.exec(trimmed) ?? [];
    const value = double ?? single;
    if (value !== undefined) return value;
    throw this.#error(
      line,
      `the quotes of ${key} do not match`,
      'Put the whole value in one pair of quotes.',
    );
  }

  #error(line: number, message: string, hint: string): SettingsError {
    return new SettingsError(`${this.path}:${line}: ${message}`, hint);
  }
}

function requirement({ code, message, expected, origin, minimum, maximum, values }: ValueIssue): string {
  if (code === 'invalid_type' && expected === 'int') return 'must be a whole number';
  if (code === 'invalid_type' && expected === 'number') return 'must be a number, without a unit or a comma';
  if (code === 'too_small' && origin === 'number') return `must be at least ${minimum}`;
  if (code === 'too_big' && origin === 'number') return `must be at most ${maximum}`;
  if (code === 'invalid_value' && values) return `must be one of ${values.join(', ')}`;
  return /^(must|is) /.test(message) ? message : `is invalid: ${message}`;
}

/** @throws SettingsError for a value that no line can hold */
function written(key: string, value: string): string {
  if (/^[\w.:/@%+,=[\]-]*$/.test(value)) return value;
  const quote = value.includes('"') ? "'" : '"';
  if (!value.includes(quote) && !/[\r\n]/.test(value)) return quote + value + quote;
  throw new SettingsError(
    `the value of ${key} cannot be written to a file`,
    'Use one line, with at most one kind of quotes.',
  );
}
