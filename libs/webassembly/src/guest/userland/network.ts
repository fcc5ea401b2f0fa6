// nc, wget: what passes between programs, and from hosts outside where the DRVM may reach them.
import { Command, complain, complainOf, failWith, Given, misused } from "dvos/command";
import * as dvos from "dvos/calls";
import { EACCES, errno, fromStatus, reason } from "dvos/errors";
import { close, open, REPLACE, status } from "dvos/files";
import { Input, readSome } from "dvos/input";
import { out, warn, writeAll } from "dvos/output";
import { isDigit, parseWhole, toBytes } from "dvos/text";
import { poll_oneoff, sock_shutdown, STDIN, STDOUT } from "dvos/wasi";

const STREAM: i32 = 6;
const SHUT_WRITE: i32 = 2;
const BLOCK: i32 = 65536;
const scratch: usize = memory.data(16, 8);
/** Two subscriptions of 48 bytes, and room for two events of 32. */
const polled: usize = memory.data(96, 8);
const events: usize = memory.data(64, 8);

/** @returns the port, or -1 */
function portOf(text: string): i32 {
  const port = parseWhole(text);
  return port >= 1 && port <= 65535 ? <i32>port : -1;
}

/** @returns a descriptor, or -1 when it has been told why there is none */
function connectTo(host: string, port: i32): i32 {
  const name = toBytes(host);
  if (fromStatus(dvos.resolve(changetype<usize>(name), name.length - 1, scratch)) < 0) {
    complain("there is no host '" + host + "'");
    return -1;
  }
  const fd = fromStatus(dvos.socket(STREAM, 0));
  if (fd >= 0 && fromStatus(dvos.connect(fd, load<i32>(scratch), port)) >= 0) return fd;
  const why = errno == EACCES ? "hosts outside are not granted; see drvs drvm network" : reason();
  complain(host + ":" + port.toString() + ": " + why);
  if (fd >= 0) close(fd);
  return -1;
}

/** Waits until one of two descriptors has something. @returns 1, 2 or 3: both */
function readable(one: i32, other: i32): i32 {
  for (let i = 0; i < 2; i++) {
    store<u64>(polled + 48 * i, i + 1);
    store<u8>(polled + 48 * i, 1, 8);
    store<i32>(polled + 48 * i, i == 0 ? one : other, 16);
  }
  if (poll_oneoff(polled, events, 2, scratch) != 0) return 3;
  let which = 0;
  for (let i = 0; i < load<i32>(scratch); i++) which |= <i32>load<u64>(events + 32 * i);
  return which;
}

/** Standard input to the connection, and what comes from it to standard output, until both have ended. */
function converse(fd: i32): i32 {
  const block = heap.alloc(BLOCK);
  let which = 0;
  for (let ended = 0; ended != 3; ) {
    which = ended == 0 ? readable(fd, STDIN) : 3 - ended;
    if (which & 2) {
      const count = readSome(STDIN, block, BLOCK);
      if (count <= 0) {
        ended |= 2;
        sock_shutdown(fd, SHUT_WRITE);
      } else if (writeAll(fd, block, count) != 0) return 1;
    }
    if (which & 1) {
      const count = readSome(fd, block, BLOCK);
      if (count < 0) return complainOf("the connection");
      if (count == 0) ended |= 1;
      out.bytes(block, count);
      out.flush();
    }
  }
  return 0;
}

export const nc = new Command("nc", "[-z] HOST PORT | -l PORT", "speaks with a program that listens, or listens itself", `
  -l, --listen        waits for a connection: nc -l PORT
  -z  only tells by its exit code whether anybody listens
  -N  tells the other side when the input has ended, as it does anyway
`, (given: Given): i32 => {
  const listens = given.has("l");
  const words = given.operands;
  const port = words.length == (listens ? 1 : 2) ? portOf(words[words.length - 1]) : -1;
  if (port < 0) return misused(listens ? "a port is needed, from 1 to 65535" : "a host and its port are needed");
  if (!listens) {
    const fd = connectTo(words[0], port);
    return fd < 0 ? 1 : given.has("z") ? 0 : converse(fd);
  }
  const listener = fromStatus(dvos.socket(STREAM, 0));
  if (listener < 0 || fromStatus(dvos.bind(listener, 0, port)) < 0 || fromStatus(dvos.listen(listener, 1)) < 0)
    return complainOf("port " + port.toString());
  const fd = fromStatus(dvos.accept(listener, 0, scratch));
  if (fd < 0) return complainOf("port " + port.toString());
  close(listener);
  return converse(fd);
}, `
What is typed goes to the other side, and what comes is printed. It ends when both sides have finished: ^D says that this one has.
On any node of the DRVM: nc -l 7000 in one console, echo hello | nc localhost 7000 in another one.
`);

const HTTP: string = "http://";
const REDIRECTS_MOST: i32 = 5;

class Address {
  host: string = "";
  port: i32 = 80;
  path: string = "/";

  /** @returns null when it is no address that can be fetched */
  static of(text: string): Address | null {
    if (text.includes("://") && !text.startsWith(HTTP)) return null;
    const rest = text.startsWith(HTTP) ? text.substring(HTTP.length) : text;
    const slash = rest.indexOf("/");
    const address = new Address();
    address.host = slash < 0 ? rest : rest.substring(0, slash);
    if (slash >= 0) address.path = rest.substring(slash);
    const colon = address.host.indexOf(":");
    if (colon >= 0) {
      address.port = portOf(address.host.substring(colon + 1));
      address.host = address.host.substring(0, colon);
    }
    return address.host == "" || address.port < 0 ? null : address;
  }

  get fileName(): string {
    const query = this.path.indexOf("?");
    const path = query < 0 ? this.path : this.path.substring(0, query);
    const name = path.substring(path.lastIndexOf("/") + 1);
    return name == "" ? "index.html" : name;
  }
}

/** What a server has answered, up to its body. */
class Answer {
  status: i32 = 0;
  phrase: string = "";
  length: i64 = -1;
  location: string = "";

  static read(input: Input): Answer | null {
    const first = input.line();
    if (first === null || !first.startsWith("HTTP/") || first.length < 12 || !isDigit(first.charCodeAt(9))) return null;
    const answer = new Answer();
    answer.status = <i32>parseWhole(first.substring(9, 12));
    answer.phrase = first.substring(9).trim();
    for (let line = input.line(); line !== null && line.trim() != ""; line = input.line()) {
      const colon = line.indexOf(":");
      const name = line.substring(0, colon).toLowerCase();
      const value = line.substring(colon + 1).trim();
      if (name == "content-length") answer.length = parseWhole(value);
      else if (name == "location") answer.location = value;
    }
    return answer;
  }
}

function save(input: Input, answer: Answer, path: string): i32 {
  const target = path == "-" ? STDOUT : open(path, REPLACE);
  if (target < 0) return complainOf(path);
  let got: i64 = 0;
  while ((answer.length < 0 || got < answer.length) && input.fill()) {
    const count = input.size;
    if (writeAll(target, input.pointer, count) != 0) return complainOf(path);
    input.take(count);
    got += count;
  }
  if (target != STDOUT) close(target);
  if (input.hasFailed || (answer.length >= 0 && got < answer.length)) {
    return failWith("the connection ended after " + got.toString() + " bytes of " + answer.length.toString());
  }
  return 0;
}

export const wget = new Command("wget", "URL", "fetches a file by HTTP", `
  -O, --output-document FILE  writes it there; - is standard output
  -q, --quiet                 says nothing but errors
`, (given: Given): i32 => {
  if (given.operands.length != 1) return misused("one URL is needed");
  let url = given.operands[0];
  for (let tries = 0; tries <= REDIRECTS_MOST; tries++) {
    const address = Address.of(url);
    if (address === null) return misused("'" + url + "' cannot be fetched: write http://HOST[:PORT]/PATH");
    const fd = connectTo(address.host, address.port);
    if (fd < 0) return 1;
    const host = address.port == 80 ? address.host : address.host + ":" + address.port.toString();
    const asked = toBytes("GET " + address.path + " HTTP/1.0\r\nHost: " + host + "\r\nUser-Agent: wget\r\nAccept: */*\r\n\r\n");
    if (writeAll(fd, changetype<usize>(asked), asked.length - 1) != 0) return complainOf(address.host);
    const input = new Input(fd);
    const answer = Answer.read(input);
    if (answer === null) return failWith(address.host + " does not answer by HTTP");
    if (answer.status >= 300 && answer.status < 400 && answer.location != "") {
      url = answer.location.startsWith("/") ? HTTP + host + answer.location : answer.location;
      close(fd);
      continue;
    }
    if (answer.status != 200) {
      complain(url + ": " + answer.phrase);
      return 8;
    }
    let path = given.text("O", address.fileName);
    for (let copy = 1; !given.has("O") && status(path) !== null; copy++) path = address.fileName + "." + copy.toString();
    const code = save(input, answer, path);
    if (code == 0 && path != "-" && !given.has("q")) warn("'" + path + "' saved");
    return code;
  }
  return failWith("too many redirections");
}, `
Hosts outside the DRVM are reached when it was granted that: drvs drvm network. There is no HTTPS.
`);
