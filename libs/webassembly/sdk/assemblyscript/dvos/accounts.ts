// Users and groups, as /etc/passwd and /etc/group tell of them.
import { changeMode, close, open, ownershipOf, READ, rename, REPLACE } from "./files";
import { Input } from "./input";
import { Output } from "./output";
import { parseWhole } from "./text";

/** People's numbers begin here, as everywhere. */
const FIRST_NUMBER: i32 = 1000;

/** A file of lines whose fields are parted by colons: the first is a name, the third a number. */
export class AccountFile {
  rows: string[][] = [];

  constructor(private path: string) {
    const fd = open(path, READ);
    if (fd >= 0) {
      const input = new Input(fd);
      for (let line = input.line(); line !== null; line = input.line()) this.rows.push(line.split(":"));
      close(fd);
    }
  }

  named(name: string): string[] | null {
    for (let i = 0; i < this.rows.length; i++) if (this.rows[i].length > 2 && this.rows[i][0] == name) return this.rows[i];
    return null;
  }

  numbered(number: i32): string[] | null {
    const text = number.toString();
    for (let i = 0; i < this.rows.length; i++) if (this.rows[i].length > 2 && this.rows[i][2] == text) return this.rows[i];
    return null;
  }

  /** The name that goes with a number; where there is none, the number. */
  nameOf(number: i32): string {
    const row = this.numbered(number);
    return row === null ? number.toString() : row[0];
  }

  /** The number that a name or a number means, or -1. */
  numberOf(text: string): i32 {
    const row = this.named(text);
    const number = parseWhole(row === null ? text : row[2]);
    return number >= 0 && number <= i32.MAX_VALUE ? <i32>number : -1;
  }

  /** A number that nobody has. */
  freeNumber(): i32 {
    let number = FIRST_NUMBER;
    while (this.numbered(number) !== null) number++;
    return number;
  }

  /** Whole or not at all. @returns whether it is done */
  save(): bool {
    const former = ownershipOf(this.path);
    const fd = open(this.path + ".new", REPLACE);
    if (fd < 0) return false;
    const file = new Output(fd);
    for (let i = 0; i < this.rows.length; i++) file.line(this.rows[i].join(":"));
    file.flush();
    close(fd);
    if (former !== null && !changeMode(this.path + ".new", former.mode)) return false;
    return rename(this.path + ".new", this.path);
  }
}
