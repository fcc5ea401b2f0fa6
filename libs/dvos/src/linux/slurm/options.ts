/** Reads a command line as getopt_long does: short options can be joined, and long ones abbreviated. */
import { JobError } from '../jobs/job-error.js';

/** The release whose output these commands follow. */
export const SLURM_VERSION = '22.05.8';

interface Option {
  readonly name: string;
  readonly spellings: readonly string[];
  readonly value: 'none' | 'required' | 'optional';
}

/** By name; the last one given wins. An option without a value has the empty string. */
export type Options = Map<string, string>;

/** What a command prints for `--help` or `--version`, in place of its work. */
export class EarlyOutput extends JobError {}

export class OptionReader {
  readonly #options: readonly Option[];
  readonly #refused: ReadonlySet<string>;

  /**
   * @param accepted words such as `job-name|J=`: the name, other spellings, and `=` for a value or `?` for an optional one
   * @param more.refused the same for Slurm's options that DRVS lacks
   * @param more.repeated the options whose values add up to a list, besides `mail-type`
   */
  constructor(
    private readonly usage: string,
    accepted: string,
    private readonly more: {
      refused?: string;
      repeated?: string[];
      endsAtOperand?: boolean;
      exitCode?: number;
      /** For `--help` and `--version`, if the command is not Slurm's. */
      product?: { name: string; version: string };
    } = {},
  ) {
    const refused = optionsOf(more.refused ?? '');
    this.#options = [...optionsOf(`${accepted} help|usage version|V verbose|v`), ...refused];
    this.#refused = new Set(refused.map(({ name }) => name));
  }

  /** @throws JobError, EarlyOutput */
  read(args: readonly string[]): { options: Options; operands: string[] } {
    const [options, operands, rest]: [Options, string[], string[]] = [new Map(), [], args.toReversed()];
    for (let word = rest.pop(); word !== undefined && word !== '--'; word = rest.pop()) {
      if (word.startsWith('--')) this.#readLong(word, rest, options);
      else if (/^-./s.test(word)) this.#readShort(word, rest, options);
      else if (operands.push(word) && this.more.endsAtOperand) break;
    }
    const refused = options.keys().find((name) => this.#refused.has(name));
    if (refused) throw new JobError(`--${refused} is not supported by DRVS`);
    if (options.has('version'))
      throw new EarlyOutput(`${this.more.product?.version ?? `slurm ${SLURM_VERSION}`}\n`);
    if (options.has('help')) throw new EarlyOutput(this.#help());
    return { options, operands: [...operands, ...rest.reverse()] };
  }

  #readLong(word: string, rest: string[], options: Options): void {
    const [given, value] = word.slice(2).split(/=(.*)/s) as [string, string?];
    const having = (matches: (spelling: string) => boolean): Option[] =>
      this.#options.filter(({ spellings }) => spellings.some((each) => each.length > 1 && matches(each)));
    const [exact] = having((each) => each === given);
    const [option, other] = exact ? [exact] : having((each) => each.startsWith(given));
    if (option === undefined) throw this.#misuse(`unrecognized option '${word}'`);
    if (other)
      throw this.#misuse(
        `option '--${given}' is ambiguous; possibilities: '--${option.name}' '--${other.name}'`,
      );
    if (option.value === 'none' && value !== undefined)
      throw this.#misuse(`option '--${option.name}' doesn't allow an argument`);
    this.#set(options, option.name, value ?? this.#nextValue(option, rest));
  }

  #readShort(word: string, rest: string[], options: Options): void {
    for (let position = 1; position < word.length; position++) {
      const option = this.#options.find(({ spellings }) => spellings.includes(word[position]!));
      if (option === undefined) throw this.#misuse(`invalid option -- '${word[position]}'`);
      this.#set(
        options,
        option.name,
        option.value === 'none' ? '' : word.slice(position + 1) || this.#nextValue(option, rest),
      );
      if (option.value !== 'none') return;
    }
  }

  #set(options: Options, name: string, value: string): void {
    const adds = options.has(name) && (name === 'mail-type' || this.more.repeated?.includes(name));
    options.set(name, adds ? `${options.get(name)},${value}` : value);
  }

  #nextValue({ name, value }: Option, rest: string[]): string {
    const next = value === 'required' ? rest.pop() : '';
    if (next === undefined) throw this.#misuse(`option '--${name}' requires an argument`);
    return next;
  }

  #misuse(message: string): JobError {
    return new JobError(message, { prefix: 'NAME: ', exitCode: this.more.exitCode });
  }

  #help(): string {
    const lines = this.#options
      .filter(({ name }) => !this.#refused.has(name))
      .map(({ name, spellings, value }) => {
        const short = spellings.find((each) => each.length === 1);
        return `  ${short ? `-${short},` : '   '} --${name}${{ none: '', required: '=VALUE', optional: '[=VALUE]' }[value]}\n`;
      });
    return `Usage: ${this.usage}\nThis is DRVS's version of ${this.more.product?.name ?? 'Slurm'}'s command. It accepts:\n${[...new Set(lines)].join('')}`;
  }
}

export const wordsOf = (text: string): string[] => text.match(/\S+/g) ?? [];

export const optionsOf = (text: string): Option[] =>
  wordsOf(text).map((word) => {
    const spellings = word.replace(/[=?]$/, '').split('|');
    return {
      name: spellings[0]!,
      spellings,
      value: word.endsWith('=') ? 'required' : word.endsWith('?') ? 'optional' : 'none',
    };
  });

/** The value of an option that may be absent. @param parse returns null for a malformed one. @throws JobError */
export function parsed<T>(options: Options, name: string, parse: (text: string) => T | null): T | undefined {
  const text = options.get(name);
  const value = text === undefined ? undefined : parse(text);
  if (value === null)
    throw new JobError(`Invalid --${name} specification\n--${name} was given as "${text!.slice(0, 100)}"`, {
      exitCode: 255,
    });
  return value;
}

export const parseCount = (text: string): number | null => (/^\d{1,6}$/.test(text) ? Number(text) : null);
export const parsePositive = (text: string): number | null => parseCount(text) || null;
export const parseInteger = (text: string): number | null =>
  /^[+-]?\d{1,9}$/.test(text) ? Number(text) : null;

export const oneOf =
  <T extends string>(...values: T[]) =>
  (text: string): T | null =>
    values.find((value) => text !== '' && value.startsWith(text.toLowerCase())) ?? null;
