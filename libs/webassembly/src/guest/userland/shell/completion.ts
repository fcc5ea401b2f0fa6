// What the tabulator completes: commands at their place, files elsewhere.
import { DIRECTORY, isDirectory, list } from "dvos/files";
import { out } from "dvos/output";
import { join } from "dvos/paths";
import { builtins } from "./builtin";
import { State } from "./state";

export class Completion {
  /** All that the word may become, and what can be added to it at once. */
  choices: string[] = [];
  addition: string = "";

  constructor(private state: State) {}

  /** `text`: the line up to the cursor. */
  find(text: string): void {
    this.choices = [];
    this.addition = "";
    let start = text.length;
    while (start > 0 && (!" \t|&;<>(=".includes(text.charAt(start - 1)) || (start > 1 && text.charAt(start - 2) == "\\"))) start--;
    const word = text.substring(start).replaceAll("\\ ", " ");
    const before = text.substring(0, start).trimEnd();
    const isCommand = before == "" || "|&;(".includes(before.charAt(before.length - 1));
    if (isCommand && !word.includes("/")) this.addCommands(word);
    else this.addFiles(word);
    if (this.choices.length == 0) return;
    const name = word.substring(word.lastIndexOf("/") + 1);
    let common = this.choices[0];
    for (let i = 1; i < this.choices.length; i++) while (!this.choices[i].startsWith(common)) common = common.substring(0, common.length - 1);
    this.addition = common.substring(name.length).replaceAll(" ", "\\ ");
    if (this.choices.length == 1 && !common.endsWith("/")) this.addition += " ";
  }

  private add(name: string, start: string): void {
    if (name.startsWith(start) && !this.choices.includes(name)) this.choices.push(name);
  }

  private addCommands(word: string): void {
    for (let i = 0; i < builtins.length; i++) this.add(builtins[i].name, word);
    const functions = this.state.functions.keys();
    for (let i = 0; i < functions.length; i++) this.add(functions[i], word);
    const aliases = this.state.aliases.keys();
    for (let i = 0; i < aliases.length; i++) this.add(aliases[i], word);
    const folders = this.state.text("PATH", "/bin").split(":");
    for (let i = 0; i < folders.length; i++) {
      const entries = list(folders[i]);
      if (entries !== null) for (let k = 0; k < entries.length; k++) this.add(entries[k].name, word);
    }
    this.choices.sort();
  }

  private addFiles(word: string): void {
    const slash = word.lastIndexOf("/");
    let folder = slash < 0 ? "." : word.substring(0, slash + 1);
    if (folder.startsWith("~/")) folder = this.state.text("HOME", "/") + folder.substring(1);
    const name = word.substring(slash + 1);
    const entries = list(folder);
    if (entries === null) return;
    for (let i = 0; i < entries.length; i++) {
      const entry = entries[i];
      if (entry.name.startsWith(".") && !name.startsWith(".")) continue;
      if (!entry.name.startsWith(name)) continue;
      const leadsOn = entry.kind == DIRECTORY || (entry.kind == 7 && isDirectory(join(folder, entry.name)));
      this.choices.push(leadsOn ? entry.name + "/" : entry.name);
    }
  }

  /** The choices in columns. */
  put(width: i32): void {
    let longest = 0;
    for (let i = 0; i < this.choices.length; i++) longest = max(longest, this.choices[i].length + 2);
    const perLine = max(1, width / longest);
    for (let i = 0; i < this.choices.length; i++) {
      const isLast = i % perLine == perLine - 1 || i == this.choices.length - 1;
      out.put(isLast ? this.choices[i] + "\n" : this.choices[i].padEnd(longest));
    }
  }
}
