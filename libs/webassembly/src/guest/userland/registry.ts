// The commands by name. all.ts fills it: a command like `man`, which looks into it, is itself among them.
import { Command } from "dvos/command";

/** In the order in which `help` lists them. */
export const commands: Command[] = [];

export function commandOf(name: string): Command | null {
  for (let i = 0; i < commands.length; i++) if (commands[i].name == name) return commands[i];
  return null;
}
