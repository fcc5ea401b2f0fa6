// What a shell knows: variables, arguments, functions, aliases and options.
import { Node } from "./syntax";

/** What may end commands before their time: of a loop, of a function, or of all up to the prompt. */
export const GO_ON: i32 = 0;
export const BREAK: i32 = 1;
export const CONTINUE: i32 = 2;
export const RETURN: i32 = 3;
/** Back to the prompt. */
export const ABORT: i32 = 4;

/** The letter under which `set -o pipefail` is kept. */
export const PIPEFAIL: string = "P";
const OPTION_NAMES: string[] = ["allexport", "errexit", "noglob", "noexec", "nounset", "xtrace", "noclobber", "pipefail"];
const OPTION_LETTERS: string = "aefnuxC" + PIPEFAIL;

class Variable {
  isExported: bool = false;
  isReadOnly: bool = false;

  constructor(public value: string | null) {}
}

/** A value that a `local` has put away. */
class Saved {
  constructor(public name: string, public variable: Variable | null) {}
}

export class State {
  private variables: Map<string, Variable> = new Map();
  functions: Map<string, Node> = new Map();
  aliases: Map<string, string> = new Map();
  name: string = "sh";
  arguments: string[] = [];
  /** Letters of `set -eux…`. */
  options: string = "";
  /** Of the last command. */
  code: i32 = 0;
  pid: i32 = 0;
  lastBackground: i32 = 0;
  /** Why the last assignment failed; empty when it did not. */
  error: string = "";
  /** For each function that is being called. */
  private locals: Saved[][] = [];

  constructor(environment: string[]) {
    for (let i = 0; i < environment.length; i++) {
      const equals = environment[i].indexOf("=");
      if (equals <= 0) continue;
      const variable = new Variable(environment[i].substring(equals + 1));
      variable.isExported = true;
      this.variables.set(environment[i].substring(0, equals), variable);
    }
  }

  has(option: string): bool {
    return this.options.includes(option);
  }

  private setOption(option: string, isOn: bool): void {
    this.options = this.options.replaceAll(option, "") + (isOn ? option : "");
  }

  /**
   * Takes the options of `set` and `sh` from the beginning of `words`, up to a `--`.
   * @param others more letters that are allowed
   * @returns those of them that were given; null: see `error`
   */
  takeOptions(words: string[], others: string): string | null {
    let given = "";
    while (words.length > 0 && words[0].length > 1 && words[0] != "--" && "-+".includes(words[0].charAt(0))) {
      const word = words.shift();
      for (let i = 1; i < word.length; i++) {
        const letter = word.charAt(i);
        const name = letter == "o" && words.length > 0 ? words.shift() : "";
        const at = letter == "o" ? OPTION_NAMES.indexOf(name) : OPTION_LETTERS.indexOf(letter);
        if (at >= 0) this.setOption(OPTION_LETTERS.charAt(at), word.startsWith("-"));
        else if (others.includes(letter)) given += letter;
        else {
          this.error = "Illegal option -" + (letter + " " + name).trimEnd();
          return null;
        }
      }
    }
    return given;
  }

  /** Null when it is not set. */
  get(name: string): string | null {
    return this.variables.has(name) ? this.variables.get(name).value : null;
  }

  text(name: string, otherwise: string = ""): string {
    const value = this.get(name);
    return value === null ? otherwise : value;
  }

  set(name: string, value: string): bool {
    if (!this.variables.has(name)) this.variables.set(name, new Variable(null));
    const variable = this.variables.get(name);
    if (variable.isReadOnly) {
      this.error = name + ": is read only";
      return false;
    }
    variable.value = value;
    if (this.has("a")) variable.isExported = true;
    return true;
  }

  unset(name: string): bool {
    if (!this.variables.has(name)) return true;
    if (this.variables.get(name).isReadOnly) {
      this.error = name + ": is read only";
      return false;
    }
    this.variables.delete(name);
    return true;
  }

  mark(name: string, isExported: bool, isReadOnly: bool): void {
    if (!this.variables.has(name)) this.variables.set(name, new Variable(null));
    const variable = this.variables.get(name);
    variable.isExported = variable.isExported || isExported;
    variable.isReadOnly = variable.isReadOnly || isReadOnly;
  }

  isExported(name: string): bool {
    return this.variables.has(name) && this.variables.get(name).isExported;
  }

  isReadOnly(name: string): bool {
    return this.variables.has(name) && this.variables.get(name).isReadOnly;
  }

  names(): string[] {
    const names = this.variables.keys();
    names.sort((a, b) => (a < b ? -1 : a > b ? 1 : 0));
    return names;
  }

  /** `NAME=value` of all that is exported. */
  environment(): string[] {
    const all: string[] = [];
    const names = this.variables.keys();
    for (let i = 0; i < names.length; i++) {
      const variable = this.variables.get(names[i]);
      if (variable.isExported && variable.value !== null) all.push(names[i] + "=" + variable.value!);
    }
    return all;
  }

  // --- functions ---

  enter(): void {
    this.locals.push([]);
  }

  /** Gives variables back what they had before the function. */
  leave(): void {
    const saved = this.locals.pop();
    for (let i = saved.length - 1; i >= 0; i--) this.restore(saved[i].name, saved[i].variable);
  }

  get isInFunction(): bool {
    return this.locals.length > 0;
  }

  /** Puts the variable away until the function ends. */
  makeLocal(name: string): void {
    const former = this.variables.has(name) ? this.variables.get(name) : null;
    this.locals[this.locals.length - 1].push(new Saved(name, former));
    this.variables.delete(name);
    if (former === null) return;
    this.variables.set(name, new Variable(former.value));
    this.mark(name, former.isExported, former.isReadOnly);
  }

  /** Until `leave`, `NAME=value` before a command sets a variable that is its alone, and exported. */
  enterFor(assignments: string[]): void {
    this.enter();
    for (let i = 0; i < assignments.length; i++) {
      const name = assignments[i].substring(0, assignments[i].indexOf("="));
      this.makeLocal(name);
      this.mark(name, true, false);
    }
  }

  private restore(name: string, variable: Variable | null): void {
    if (variable === null) this.variables.delete(name);
    else this.variables.set(name, variable);
  }
}
