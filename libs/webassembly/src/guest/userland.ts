// All commands of the system in one program, which has a name in /bin for each of them.
import { calledAs, finish } from "dvos/command";
import { programArguments } from "dvos/environment";
import { warn } from "dvos/output";
import "./userland/all";
import { commandOf } from "./userland/registry";

export function _start(): void {
  let words = programArguments();
  let name = calledAs(words);
  if (name == "userland" && words.length > 1) {
    words = words.slice(1);
    name = words[0];
  }
  const command = commandOf(name);
  if (command !== null) finish(command.run(words));
  else {
    warn("userland: there is no command '" + name + "'; help lists those that there are");
    finish(127);
  }
}
