import { SIGINT, SIGQUIT, SIGTSTP } from '@drvs/dvos/processes';
import {
  ECHO,
  ECHOCTL,
  ECHOE,
  ECHOK,
  ECHOKE,
  ECHONL,
  ICANON,
  ICRNL,
  IEXTEN,
  IGNCR,
  INLCR,
  ISIG,
  ISTRIP,
  IXANY,
  IXON,
  isCharacter,
  NOFLSH,
  OCRNL,
  ONLCR,
  OPOST,
  sane,
  type Termios,
  VEOF,
  VEOL,
  VEOL2,
  VERASE,
  VINTR,
  VKILL,
  VLNEXT,
  VMIN,
  VQUIT,
  VREPRINT,
  VSTART,
  VSTOP,
  VSUSP,
  VWERASE,
} from '../../abi/termios.js';
import { widthOf } from './character-width.js';

/** A line that is being edited holds so many bytes; further ones are refused with a bell (POSIX MAX_CANON). */
export const MAX_LINE_BYTES = 4096;
/** Input that nobody has read yet: more is not taken until some is. */
export const MAX_INPUT_BYTES = 65_536;

const BELL = 0x07;
const BACKSPACE = 0x08;
const TAB = 0x09;
const NEWLINE = 0x0a;
const RETURN = 0x0d;
const SPACE = 0x20;
const DELETE = 0x7f;
const TAB_COLUMNS = 8;

/** One character of the line that is being edited, with the columns that its echo took. */
interface Typed {
  readonly bytes: number[];
  width: number;
}

/** What a line discipline does to the world. */
export interface LineEffects {
  /** To the terminal's viewers. The bytes are valid only during the call. */
  show(bytes: Uint8Array): void;
  /** To the foreground group. */
  signal(number: number): void;
}

/** What a line discipline holds besides its settings, for the next primary. */
export interface LineState {
  /** Base64; an empty one is an end of file. */
  ready: string[];
  line: string;
}

/**
 * What lies between keys and programs: the line discipline of termios(4), without clock or I/O.
 *
 *   input ──▶ ICRNL… ──▶ ^C ^Z ^\ ──▶ (ICANON) the line being edited ──⏎──▶ ready ──▶ read
 *     └───────── echo ──▶ shown ◀── ONLCR ◀── write
 */
export class LineDiscipline {
  #settings: Termios = sane();
  /** What can be read: in canonical mode a line each. An empty piece is an end of file. */
  #ready: Uint8Array[] = [];
  #readyBytes = 0;
  /** What the present input has brought, where there are no lines. */
  #fresh: number[] = [];
  #line: Typed[] = [];
  #lineBytes = 0;
  #isLiteral = false;
  /** Of the cursor, as far as it is known. */
  #column = 0;
  /** ^S has been typed: writers wait. */
  isStopped = false;
  #shown: number[] = [];

  constructor(private readonly effects: LineEffects) {}

  get settings(): Termios {
    return this.#settings;
  }

  /** `flush` throws unread input away. */
  configure(settings: Termios, flush: boolean): void {
    const wasLines = this.#has(ICANON);
    this.#settings = settings;
    if (flush) this.#flush();
    if (wasLines && !this.#has(ICANON)) this.#becomeRaw();
    if (!(settings.iflag & IXON)) this.isStopped = false;
  }

  /** What was typed ahead is there as keys, the end of the file too. */
  #becomeRaw(): void {
    this.#finishLine();
    const end = Uint8Array.of(this.#settings.cc[VEOF]!);
    this.#ready = this.#ready.map((piece) => (piece.length > 0 ? piece : end));
    this.#readyBytes = this.#ready.reduce((sum, { length }) => sum + length, 0);
  }

  // ---- from the keys

  /** @returns how many of the bytes were taken: fewer when too much is unread. */
  input(bytes: Uint8Array): number {
    let at = 0;
    while (at < bytes.length) {
      if (this.#readyBytes >= MAX_INPUT_BYTES) {
        // What has been typed to end a program must reach it even when it does not read.
        const end = bytes.findIndex((byte, i) => i >= at && this.#signalOf(byte) !== 0);
        if (end < 0) break;
        at = end;
      }
      this.#type(bytes[at++]!);
    }
    if (this.#fresh.length > 0) this.#ready.push(Uint8Array.from(this.#fresh));
    this.#fresh = [];
    this.#showAll();
    return at;
  }

  #type(typed: number): void {
    const { iflag } = this.#settings;
    let byte = iflag & ISTRIP ? typed & 0x7f : typed;
    if (this.#isLiteral) {
      this.#isLiteral = false;
      this.#add(byte);
      return;
    }
    if (this.#flowControl(byte) || this.#signal(byte)) return;
    if (byte === RETURN) {
      if (iflag & IGNCR) return;
      if (iflag & ICRNL) byte = NEWLINE;
    } else if (byte === NEWLINE && iflag & INLCR) byte = RETURN;
    if (!this.#has(ICANON)) {
      this.#echo(byte);
      this.#append(byte);
    } else if (!this.#edit(byte)) this.#add(byte);
  }

  #flowControl(byte: number): boolean {
    if (!(this.#settings.iflag & IXON)) return false;
    if (isCharacter(this.#settings, byte, VSTOP)) this.isStopped = true;
    else if (isCharacter(this.#settings, byte, VSTART)) this.isStopped = false;
    else {
      if (this.#settings.iflag & IXANY) this.isStopped = false;
      return false;
    }
    return true;
  }

  #signalOf(byte: number): number {
    if (!this.#has(ISIG)) return 0;
    if (isCharacter(this.#settings, byte, VINTR)) return SIGINT;
    if (isCharacter(this.#settings, byte, VQUIT)) return SIGQUIT;
    return isCharacter(this.#settings, byte, VSUSP) ? SIGTSTP : 0;
  }

  #signal(byte: number): boolean {
    const signal = this.#signalOf(byte);
    if (signal === 0) return false;
    if (!this.#has(NOFLSH)) this.#flush();
    this.isStopped = false;
    this.#echo(byte);
    this.#showAll();
    this.effects.signal(signal);
    return true;
  }

  /** Keys that change the line. @returns whether it was one. */
  #edit(byte: number): boolean {
    const { cc } = this.#settings;
    const isExtended = this.#has(IEXTEN);
    if (isCharacter(this.#settings, byte, VERASE) || (byte === BACKSPACE && cc[VERASE] === DELETE)) {
      this.#erase(1);
    } else if (isCharacter(this.#settings, byte, VKILL)) this.#kill();
    else if (isCharacter(this.#settings, byte, VEOF)) this.#finishLine(true);
    else if (isExtended && isCharacter(this.#settings, byte, VWERASE)) this.#erase(this.#lastWord());
    else if (isExtended && isCharacter(this.#settings, byte, VREPRINT)) this.#reprint(byte);
    else if (isExtended && isCharacter(this.#settings, byte, VLNEXT)) this.#isLiteral = true;
    else if (byte === NEWLINE || isCharacter(this.#settings, byte, VEOL, VEOL2)) {
      this.#echo(byte);
      this.#line.push({ bytes: [byte], width: 0 });
      this.#finishLine();
    } else return false;
    return true;
  }

  /** One byte of text, perhaps in the middle of a character. */
  #add(byte: number): void {
    if (!this.#has(ICANON)) {
      this.#echo(byte);
      this.#append(byte);
      return;
    }
    if (this.#lineBytes >= MAX_LINE_BYTES - 1) {
      this.#put(BELL);
      return;
    }
    this.#lineBytes++;
    const last = this.#line.at(-1);
    const isContinuation = (byte & 0xc0) === 0x80 && last !== undefined && last.bytes[0]! >= 0xc0;
    const before = this.#column;
    this.#echo(byte);
    if (!isContinuation) {
      this.#line.push({ bytes: [byte], width: this.#column - before });
      return;
    }
    last.bytes.push(byte);
    const [codePoint] = Buffer.from(last.bytes).toString('utf8');
    if (codePoint !== undefined && codePoint !== '\ufffd') {
      const width = widthOf(codePoint.codePointAt(0)!);
      if (this.#has(ECHO)) this.#column += width - last.width;
      if (this.#has(ECHO)) last.width = width;
    }
  }

  #erase(count: number): void {
    for (const { bytes, width } of this.#line.splice(
      this.#line.length - Math.min(count, this.#line.length),
    )) {
      this.#lineBytes -= bytes.length;
      if (this.#has(ECHO) && this.#has(ECHOE))
        for (let i = 0; i < width; i++) this.#put(BACKSPACE, SPACE, BACKSPACE);
    }
  }

  #lastWord(): number {
    const isBlank = (i: number) => [SPACE, TAB].includes(this.#line[i]!.bytes[0]!);
    let at = this.#line.length;
    while (at > 0 && isBlank(at - 1)) at--;
    while (at > 0 && !isBlank(at - 1)) at--;
    return this.#line.length - at;
  }

  #kill(): void {
    if (this.#has(ECHOKE) || !this.#has(ECHOK)) {
      this.#erase(this.#line.length);
      return;
    }
    this.#line = [];
    this.#lineBytes = 0;
    if (this.#has(ECHO)) this.#putNewline();
  }

  #reprint(byte: number): void {
    this.#echo(byte);
    this.#putNewline();
    for (const { bytes } of this.#line) for (const each of bytes) this.#echo(each);
  }

  // ---- to programs

  /** The line can be read; `isEnd`: without a newline, and an empty one is an end of file. */
  #finishLine(isEnd = false): void {
    const bytes = Uint8Array.from(this.#line.flatMap((typed) => typed.bytes));
    this.#line = [];
    this.#lineBytes = 0;
    if (bytes.length === 0 && !isEnd) return;
    this.#ready.push(bytes);
    this.#readyBytes += bytes.length;
  }

  #append(byte: number): void {
    this.#readyBytes++;
    this.#fresh.push(byte);
  }

  #flush(): void {
    this.#ready = [];
    this.#readyBytes = 0;
    this.#fresh = [];
    this.#line = [];
    this.#lineBytes = 0;
    this.#isLiteral = false;
  }

  /** Bytes that a read would give; null: it would wait. */
  readable(): number | null {
    if (this.#has(ICANON)) return this.#ready[0]?.length ?? null;
    return this.#readyBytes >= this.#settings.cc[VMIN]! ? this.#readyBytes : null;
  }

  /** At most one line in canonical mode. @returns the bytes read, or null: there is nothing yet. */
  read(target: Uint8Array): number | null {
    if (target.length === 0) return 0;
    const isLines = this.#has(ICANON);
    const least = isLines ? 0 : Math.min(this.#settings.cc[VMIN]!, target.length);
    if (isLines ? this.#ready.length === 0 : this.#readyBytes < least) return null;
    let count = 0;
    while (this.#ready.length > 0 && count < target.length) {
      const [piece] = this.#ready as [Uint8Array];
      const taken = Math.min(piece.length, target.length - count);
      target.set(piece.subarray(0, taken), count);
      count += taken;
      if (taken === piece.length) this.#ready.shift();
      else this.#ready[0] = piece.subarray(taken);
      if (isLines) break;
    }
    this.#readyBytes -= count;
    return count;
  }

  // ---- to the screen

  /** What a program writes. */
  write(bytes: Uint8Array): void {
    const shown = this.#settings.oflag & OPOST ? this.#processed(bytes) : bytes;
    this.#follow(shown);
    this.effects.show(shown);
  }

  #processed(bytes: Uint8Array): Uint8Array {
    const { oflag } = this.#settings;
    const shown = new Uint8Array(bytes.length * 2);
    let length = 0;
    for (const byte of bytes) {
      if (byte === NEWLINE && oflag & ONLCR) shown[length++] = RETURN;
      shown[length++] = byte === RETURN && oflag & OCRNL ? NEWLINE : byte;
    }
    return shown.subarray(0, length);
  }

  #has(flag: number): boolean {
    return (this.#settings.lflag & flag) !== 0;
  }

  #echo(byte: number): void {
    if (byte === NEWLINE) {
      if (this.#has(ECHO) || this.#has(ECHONL)) this.#putNewline();
    } else if (this.#has(ECHO)) {
      const isControl = byte < SPACE || byte === DELETE;
      if (isControl && byte !== TAB && this.#has(ECHOCTL)) this.#put('^'.charCodeAt(0), byte ^ 0x40);
      else this.#put(byte);
    }
  }

  #putNewline(): void {
    if (this.#settings.oflag & OPOST && this.#settings.oflag & ONLCR) this.#put(RETURN);
    this.#put(NEWLINE);
  }

  #put(...bytes: number[]): void {
    this.#follow(bytes);
    this.#shown.push(...bytes);
  }

  #follow(bytes: Iterable<number>): void {
    for (const byte of bytes) {
      if (byte === RETURN) this.#column = 0;
      else if (byte === BACKSPACE) this.#column = Math.max(0, this.#column - 1);
      else if (byte === TAB) this.#column += TAB_COLUMNS - (this.#column % TAB_COLUMNS);
      else if (byte >= SPACE && (byte & 0xc0) !== 0x80) this.#column++;
    }
  }

  #showAll(): void {
    if (this.#shown.length === 0) return;
    const bytes = Uint8Array.from(this.#shown);
    this.#shown = [];
    this.effects.show(bytes);
  }

  // ---- switchover

  pack(): LineState {
    const base64 = (bytes: Iterable<number>) => Buffer.from([...bytes]).toString('base64');
    return { ready: this.#ready.map(base64), line: base64(this.#line.flatMap(({ bytes }) => bytes)) };
  }

  restore(settings: Termios, { ready, line }: LineState): void {
    this.#settings = settings;
    this.#ready = ready.map((piece) => new Uint8Array(Buffer.from(piece, 'base64')));
    this.#readyBytes = this.#ready.reduce((sum, { length }) => sum + length, 0);
    for (const byte of Buffer.from(line, 'base64')) this.#add(byte);
    this.#shown = [];
  }
}
