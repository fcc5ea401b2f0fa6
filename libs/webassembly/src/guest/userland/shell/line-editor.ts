// The line that a person types: keys as in Emacs, history, search, and what completion.ts offers.
import { out } from "dvos/output";
import {
  DELETE, DOWN, END, endKeys, HOME, Keys, LEFT, NO_MORE, RIGHT, startKeys, terminalColumns, UP,
} from "dvos/terminal";
import { STDOUT } from "dvos/wasi";
import { Completion } from "./completion";

const CONTROL_R: i32 = 18;

/** The text without the sequences that colour it: what has a width. */
function widthOf(prompt: string): i32 {
  let width = 0;
  for (let i = 0; i < prompt.length; i++) {
    if (prompt.charCodeAt(i) == 27) while (i < prompt.length && prompt.charAt(i) != "m") i++;
    else width++;
  }
  return width;
}

export class LineEditor {
  /** The line was thrown away with ^C. */
  isInterrupted: bool = false;
  private prompt: string = "";
  private text: string = "";
  private at: i32 = 0;
  /** What ^K, ^U and ^W have taken away. */
  private cut: string = "";
  /** Columns beside the prompt, when the line was last drawn. */
  private room: i32 = 0;
  private place: i32 = 0;
  private draft: string = "";
  private keys: Keys = new Keys(false);

  constructor(public history: string[], private completion: Completion) {}

  /** Null at the end of the input. */
  read(prompt: string): string | null {
    this.prompt = prompt;
    this.text = "";
    this.at = 0;
    this.place = this.history.length;
    this.isInterrupted = false;
    if (!startKeys()) return null;
    let isEnded = false;
    this.show();
    for (;;) {
      const key = this.keys.next();
      if (key == 13 || key == 10) break;
      if (key == 3) {
        this.isInterrupted = true;
        out.put("^C");
        break;
      }
      if (key == NO_MORE || (key == 4 && this.text == "")) {
        isEnded = true;
        break;
      }
      if (key == CONTROL_R) {
        if (this.search()) break;
      } else if (key >= 32 && key != 127 && this.at == this.text.length && this.hasRoom()) {
        // The usual case: nothing else changes.
        this.insert(String.fromCodePoint(key));
        out.put(String.fromCodePoint(key));
        out.flush();
        continue;
      } else this.press(key);
      this.show();
    }
    if (!this.isInterrupted && this.at < this.text.length) {
      this.at = this.text.length;
      this.show();
    }
    out.put("\n");
    out.flush();
    endKeys();
    return isEnded ? null : this.isInterrupted ? "" : this.text;
  }

  private hasRoom(): bool {
    return this.text.length + 1 < this.room;
  }

  /** The line scrolls sideways when it is longer than the terminal is wide. */
  private show(): void {
    const room = max(10, terminalColumns(STDOUT) - widthOf(this.prompt) - 1);
    this.room = room;
    const from = this.at > room ? this.at - room : 0;
    const shown = this.text.substring(from, from + room);
    out.put("\r" + this.prompt + shown.replaceAll("\n", " ") + "\x1b[K");
    const back = shown.length - (this.at - from);
    if (back > 0) out.put("\x1b[" + back.toString() + "D");
    out.flush();
  }

  private insert(text: string): void {
    this.text = this.text.substring(0, this.at) + text + this.text.substring(this.at);
    this.at += text.length;
  }

  private remove(from: i32, to: i32): void {
    this.text = this.text.substring(0, from) + this.text.substring(to);
    this.at = from;
  }

  private cutOut(from: i32, to: i32): void {
    this.cut = this.text.substring(from, to);
    this.remove(from, to);
  }

  private wordStart(): i32 {
    let at = this.at;
    while (at > 0 && this.text.charAt(at - 1) == " ") at--;
    while (at > 0 && this.text.charAt(at - 1) != " ") at--;
    return at;
  }

  private press(key: i32): void {
    if (key == 1 || key == HOME) this.at = 0;
    else if (key == 5 || key == END) this.at = this.text.length;
    else if (key == 2 || key == LEFT) this.at = max(0, this.at - 1);
    else if (key == 6 || key == RIGHT) this.at = min(this.text.length, this.at + 1);
    else if (key == 8 || key == 127) {
      if (this.at > 0) this.remove(this.at - 1, this.at);
    } else if (key == 4 || key == DELETE) this.remove(this.at, min(this.at + 1, this.text.length));
    else if (key == 11) this.cutOut(this.at, this.text.length);
    else if (key == 21) this.cutOut(0, this.at);
    else if (key == 23) this.cutOut(this.wordStart(), this.at);
    else if (key == 25) this.insert(this.cut);
    else if (key == 12) out.put("\x1b[H\x1b[2J");
    else if (key == 16 || key == UP) this.recall(this.place - 1);
    else if (key == 14 || key == DOWN) this.recall(this.place + 1);
    else if (key == 9) this.complete();
    else if (key >= 32) this.insert(String.fromCodePoint(key));
  }

  private recall(place: i32): void {
    if (place < 0 || place > this.history.length) return;
    if (this.place == this.history.length) this.draft = this.text;
    this.place = place;
    this.text = place == this.history.length ? this.draft : this.history[place];
    this.at = this.text.length;
  }

  private complete(): void {
    const completion = this.completion;
    completion.find(this.text.substring(0, this.at));
    if (completion.addition != "") this.insert(completion.addition);
    else if (completion.choices.length > 1) {
      out.put("\n");
      completion.put(terminalColumns(STDOUT));
    }
  }

  /** Backwards through the history, for what is typed. @returns whether the line found is to be run at once */
  private search(): bool {
    let wanted = "";
    let place = this.history.length;
    let key = 0;
    while (key != 13 && key != 10) {
      let found = place;
      while (found >= 0 && (found == this.history.length || !this.history[found].includes(wanted))) found--;
      const line = found >= 0 ? this.history[found] : "";
      out.put("\r(search) " + wanted + ": " + line + "\x1b[K");
      out.flush();
      key = this.keys.next();
      if (key == CONTROL_R) {
        if (found > 0) place = found - 1;
        continue;
      }
      if (key == 8 || key == 127) wanted = wanted.substring(0, max(0, wanted.length - 1));
      else if (key >= 32) wanted += String.fromCodePoint(key);
      else {
        if (key != 3 && key != 7) this.text = line;
        this.at = this.text.length;
        if (key != 13 && key != 10) return false;
      }
      place = this.history.length;
    }
    return true;
  }
}
