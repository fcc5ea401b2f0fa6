// The builtins by name; builtins.ts has them all.
import { Interpreter } from "./interpreter";

export class Builtin {
  /** POSIX's special ones: assignments before them stay. */
  isSpecial: bool = false;

  constructor(public name: string, public usage: string, public summary: string, public body: (shell: Interpreter, words: string[]) => i32) {}

  special(): Builtin {
    this.isSpecial = true;
    return this;
  }
}

export const builtins: Builtin[] = [];

export function builtinOf(name: string): Builtin | null {
  for (let i = 0; i < builtins.length; i++) if (builtins[i].name == name) return builtins[i];
  return null;
}
