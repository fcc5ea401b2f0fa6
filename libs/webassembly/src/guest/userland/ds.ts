// ds: names and values that programs of the DRVM share. service: the system's servers.
import { Command, complain, failWith, Given, missingOperand, misused, wholeNumber } from "dvos/command";
import * as dvos from "dvos/calls";
import { EINVAL, ENOENT, ENOSYS, errno, fromStatus, reason } from "dvos/errors";
import { Input } from "dvos/input";
import { open, READ } from "dvos/files";
import { out } from "dvos/output";
import { decodeText, toBytes } from "dvos/text";

const INITIAL: i32 = 2;
const ROOM: i32 = 65536;

function size(text: StaticArray<u8>): i32 {
  return text.length - 1;
}

function put(name: string, value: string): i32 {
  const key = toBytes(name);
  const bytes = toBytes(value);
  return fromStatus(dvos.ds_publish(changetype<usize>(key), size(key), changetype<usize>(bytes), size(bytes), 0));
}

/** Prints the value. @returns whether there is one */
function show(name: string, room: usize): bool {
  const key = toBytes(name);
  const length = fromStatus(dvos.ds_retrieve(changetype<usize>(key), size(key), room, ROOM));
  if (length < 0) return false;
  out.bytes(room, length);
  out.byte(10);
  return true;
}

function list(prefix: string, room: usize): void {
  const first = toBytes(prefix);
  let after = toBytes("");
  for (;;) {
    const length = fromStatus(dvos.ds_list(changetype<usize>(first), size(first), changetype<usize>(after), size(after), room, ROOM));
    if (length <= 0) return;
    const names = decodeText(room, length - 1).split("\0");
    for (let i = 0; i < names.length; i++) out.line(names[i]);
    after = toBytes(names[names.length - 1]);
  }
}

/** Tells each change as it comes, until it is stopped. */
function watch(prefix: string, room: usize): i32 {
  const first = toBytes(prefix);
  if (fromStatus(dvos.ds_subscribe(changetype<usize>(first), size(first), INITIAL)) < 0) return failed(prefix);
  for (;;) {
    const length = fromStatus(dvos.ds_check(room, ROOM, 0));
    if (length < 0) return failed(prefix);
    const name = decodeText(room, length);
    out.put(name + " ");
    if (!show(name, room)) out.line("(deleted)");
    out.flush();
  }
  return 0;
}

function failed(name: string): i32 {
  return failWith(name + ": " + (errno == ENOENT ? "no such name" : reason()));
}

export const ds = new Command("ds", "put NAME VALUE... | get NAME... | delete NAME... | list [PREFIX] | watch [PREFIX]", "keeps names and values that all programs share", "", (given: Given): i32 => {
  const words = given.operands;
  if (words.length == 0) return missingOperand();
  const verb = words[0];
  const name = words.length > 1 ? words[1] : "";
  const room = heap.alloc(ROOM);
  if (verb == "list") {
    list(name, room);
    return 0;
  }
  if (verb == "watch") return watch(name, room);
  if (verb != "put" && verb != "get" && verb != "delete") return misused("'" + verb + "' is none of put, get, delete, list, watch");
  if (words.length < (verb == "put" ? 3 : 2)) return missingOperand(verb);
  if (verb == "put") return put(name, words.slice(2).join(" ")) < 0 ? failed(name) : 0;
  let code = 0;
  for (let i = 1; i < words.length; i++) {
    const key = toBytes(words[i]);
    const isDone = verb == "get" ? show(words[i], room) : fromStatus(dvos.ds_delete(changetype<usize>(key), size(key))) >= 0;
    if (!isDone) code = failed(words[i]);
  }
  return code;
}, `
They are the same on every node, and are kept until the DRVM is stopped; what is to outlive it belongs into a file.
Names below uid:NUMBER/ are that user's alone, those below gid:NUMBER/ that group's: ds put uid:$(id -u)/key secret
watch prints a line for each name that is there or changes: ds watch jobs/ | while read name value; do ...; done
`).raw();

const RS: i32 = 2;
const RESTART: i32 = 0x702;
const INSTANCES: i32 = 0x720;
const message: usize = memory.data(64, 8);

export const service = new Command("service", "[restart NAME]", "lists the servers of the system, or starts one again", "", (given: Given): i32 => {
  const words = given.operands;
  const wanted = words.length == 2 && words[0] == "restart" ? words[1].toUpperCase() : "";
  if (words.length > 0 && wanted == "") return misused("restart and the name of a server are needed");
  const fd = open("/proc/services", READ);
  if (fd < 0) return failWith("/proc/services: " + reason());
  const input = new Input(fd);
  if (wanted == "") out.line("SERVER     RESTARTS  LAST FAILURE");
  for (let line = input.line(); line !== null; line = input.line()) {
    const fields = line.split("\t");
    if (wanted == "") out.line(fields[1].padEnd(10) + fields[2].padStart(9) + "  " + fields[3]);
    else if (fields[1] == wanted) {
      memory.fill(message, 0, 64);
      store<i32>(message, RESTART, 4);
      store<i32>(message, <i32>I32.parseInt(fields[0]), 8);
      const status = fromStatus(dvos.sendrec(RS, message));
      if (status >= 0 && fromStatus(load<i32>(message, 4)) >= 0) return 0;
      return failWith(words[1] + ": " + reason());
    }
  }
  if (wanted == "") return 0;
  return failWith("there is no server " + words[1] + "; service lists them");
}, `
A server that crashes, hangs or answers nonsense is started again by itself; programs wait for a moment and go on.
`).raw();

/** @returns 0, or an exit code after a complaint */
function setInstances(text: string): i32 {
  const count = wholeNumber(text, "number of instances");
  if (count < 0) return 1;
  memory.fill(message, 0, 64);
  store<i32>(message, INSTANCES, 4);
  store<i32>(message, <i32>min(count, 1024), 8);
  if (fromStatus(dvos.sendrec(RS, message)) >= 0 && fromStatus(load<i32>(message, 4)) >= 0) return 0;
  if (errno == ENOSYS) complain("home alone has the servers: the DRVM was made without --replicas");
  else if (errno == EINVAL) complain(text + ": at least as many as the DRVM has replicas, at most as many as it has nodes");
  else complain(reason());
  return 1;
}

export const fleet = new Command("fleet", "[NUMBER]", "lists the instances of each server, or sees to it that there are so many", "", (given: Given): i32 => {
  if (given.operands.length > 1) return misused("one number is wanted");
  if (given.operands.length == 1) return setInstances(given.operands[0]);
  const fd = open("/proc/fleets", READ);
  if (fd < 0) return failWith("/proc/fleets: " + reason());
  const input = new Input(fd);
  out.line("SERVER  NODE            ROLE      LAG   ANSWERED");
  for (let line = input.line(); line !== null; line = input.line()) {
    const fields = line.split("\t");
    out.line(fields[0].padEnd(8) + fields[1].padEnd(16) + fields[2].padEnd(7) + fields[3].padStart(6) + fields[4].padStart(11));
  }
  return 0;
}, `
Home answers everything, a reader what changes nothing, for the programs of its node. A copy is there for the day on which home is lost.
LAG counts what has happened at home and is not there yet. The number holds until the DRVM has another home.
`);
