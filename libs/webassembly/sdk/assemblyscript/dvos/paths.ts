// Paths. WASI knows only paths below directories that the program was given; programs of ours have a working directory, PWD.
import { variable } from "./environment";
import { ENOENT, succeeded } from "./errors";
import { decodeText, toBytes } from "./text";
import { fd_prestat_dir_name, fd_prestat_get } from "./wasi";

const FIRST_GIVEN: i32 = 3;
const NOTHING: string = "\0";
const scratch: usize = memory.data(8, 4);

/** Names of the directories that the program was given, from descriptor 3 on; NOTHING for another file among them. */
let given: string[] = [];
let directory: string = "";

function learnGiven(): void {
  if (given.length > 0) return;
  for (let fd = FIRST_GIVEN; fd_prestat_get(fd, scratch) == 0; fd++) {
    if (load<u8>(scratch) != 0) {
      given.push(NOTHING);
      continue;
    }
    const length = load<i32>(scratch, 4);
    const name = new StaticArray<u8>(length + 1);
    if (fd_prestat_dir_name(fd, changetype<usize>(name), length) != 0) break;
    given.push(decodeText(changetype<usize>(name), length));
  }
}

export function workingDirectory(): string {
  if (directory == "") {
    const told = variable("PWD");
    directory = told !== null && told.startsWith("/") ? told : "/";
  }
  return directory;
}

export function setWorkingDirectory(path: string): void {
  directory = path;
}

export function join(folder: string, name: string): string {
  return folder == "" ? name : folder.endsWith("/") ? folder + name : folder + "/" + name;
}

/** The absolute path, with `.` and `..` taken out of it. */
export function normalize(path: string): string {
  const parts = (path.startsWith("/") ? path : join(workingDirectory(), path)).split("/");
  const kept: string[] = [];
  for (let i = 0; i < parts.length; i++) {
    if (parts[i] == "..") {
      if (kept.length > 0) kept.pop();
    } else if (parts[i] != "" && parts[i] != ".") kept.push(parts[i]);
  }
  return "/" + kept.join("/");
}

/** What follows the last slash; slashes at the end do not count. */
export function baseName(path: string): string {
  let end = path.length;
  while (end > 1 && path.charCodeAt(end - 1) == 47) end--;
  if (end == 1 && path.charCodeAt(0) == 47) return "/";
  return path.substring(path.lastIndexOf("/", end - 1) + 1, end);
}

export function folderName(path: string): string {
  let end = path.length;
  while (end > 1 && path.charCodeAt(end - 1) == 47) end--;
  end = path.lastIndexOf("/", end - 1);
  if (end < 0) return ".";
  while (end > 0 && path.charCodeAt(end - 1) == 47) end--;
  return end == 0 ? "/" : path.substring(0, end);
}

/** A path as system calls take it: below a descriptor. */
export class Place {
  constructor(public fd: i32, public bytes: StaticArray<u8>) {}

  get pointer(): usize {
    return changetype<usize>(this.bytes);
  }

  get length(): i32 {
    return this.bytes.length - 1;
  }
}

/** The directory given to the program that holds the path, and the way from there. Null, with `errno`, when none does. */
export function locate(path: string): Place | null {
  learnGiven();
  if (path == "") {
    succeeded(ENOENT);
    return null;
  }
  const absolute = path.startsWith("/") ? path : join(workingDirectory(), path);
  let best = -1;
  let bestLength = -1;
  for (let i = 0; i < given.length; i++) {
    const name = given[i];
    if (name == "." || name == "") {
      if (!path.startsWith("/") && bestLength < 0) {
        best = i;
        bestLength = 0;
      }
      continue;
    }
    const isInside = name == "/" || absolute == name || absolute.startsWith(name.endsWith("/") ? name : name + "/");
    if (isInside && name.length > bestLength) {
      best = i;
      bestLength = name.length;
    }
  }
  if (best < 0) {
    succeeded(ENOENT);
    return null;
  }
  let rest = bestLength == 0 ? path : absolute.substring(bestLength);
  let start = 0;
  while (start < rest.length && rest.charCodeAt(start) == 47) start++;
  rest = rest.substring(start);
  return new Place(FIRST_GIVEN + best, toBytes(rest == "" ? "." : rest));
}
