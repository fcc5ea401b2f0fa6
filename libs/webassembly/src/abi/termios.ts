/** A terminal's settings: termios(4) with the numbers of MINIX 3 (which are NetBSD's). */

/** c_iflag */
export const ISTRIP = 0x20;
export const INLCR = 0x40;
export const IGNCR = 0x80;
export const ICRNL = 0x100;
export const IXON = 0x200;
export const IXANY = 0x800;
/** c_oflag */
export const OPOST = 0x1;
export const ONLCR = 0x2;
export const OCRNL = 0x10;
/** c_cflag: eight bits, a receiver, no modem; stored and reported, but without effect. */
const CS8_CREAD_CLOCAL = 0x300 | 0x800 | 0x8000;
/** c_lflag */
export const ECHOKE = 0x1;
export const ECHOE = 0x2;
export const ECHOK = 0x4;
export const ECHO = 0x8;
export const ECHONL = 0x10;
export const ECHOCTL = 0x40;
export const ISIG = 0x80;
export const ICANON = 0x100;
export const IEXTEN = 0x400;
export const TOSTOP = 0x400000;
export const NOFLSH = 0x80000000;

/** Places in c_cc. */
export const VEOF = 0;
export const VEOL = 1;
export const VEOL2 = 2;
export const VERASE = 3;
export const VWERASE = 4;
export const VKILL = 5;
export const VREPRINT = 6;
export const VINTR = 8;
export const VQUIT = 9;
export const VSUSP = 10;
export const VSTART = 12;
export const VSTOP = 13;
export const VLNEXT = 14;
export const VMIN = 16;
export const NCCS = 20;
/** A place with this has no character. */
const DISABLED = 0xff;

export const TERMIOS_BYTES = 16 + NCCS;

export interface Termios {
  readonly iflag: number;
  readonly oflag: number;
  readonly cflag: number;
  readonly lflag: number;
  readonly cc: Uint8Array;
}

const control = (letter: string): number => letter.charCodeAt(0) & 0x1f;

/** What a terminal begins with: lines that can be edited, signals, echo. */
export function sane(): Termios {
  const cc = new Uint8Array(NCCS).fill(DISABLED);
  cc[VEOF] = control('D');
  cc[VERASE] = 0x7f;
  cc[VWERASE] = control('W');
  cc[VKILL] = control('U');
  cc[VREPRINT] = control('R');
  cc[VINTR] = control('C');
  cc[VQUIT] = control('\\');
  cc[VSUSP] = control('Z');
  cc[VSTART] = control('Q');
  cc[VSTOP] = control('S');
  cc[VLNEXT] = control('V');
  cc[VMIN] = 1;
  cc[VMIN + 1] = 0;
  return {
    iflag: ICRNL | IXON,
    oflag: OPOST | ONLCR,
    cflag: CS8_CREAD_CLOCAL,
    lflag: ECHO | ECHOE | ECHOK | ECHOKE | ECHOCTL | ISIG | ICANON | IEXTEN,
    cc,
  };
}

/** For who types and reads by a program: no echo, and output as it is. */
export function plain(): Termios {
  const settings = sane();
  return { ...settings, oflag: 0, lflag: settings.lflag & ~(ECHO | ECHOCTL) };
}

/** Whether the byte is the character of one of these places. */
export function isCharacter({ cc }: Termios, byte: number, ...places: number[]): boolean {
  return byte !== DISABLED && places.some((place) => cc[place] === byte);
}

export function packTermios({ iflag, oflag, cflag, lflag, cc }: Termios): Uint8Array {
  const bytes = new Uint8Array(TERMIOS_BYTES);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, iflag, true);
  view.setUint32(4, oflag, true);
  view.setUint32(8, cflag, true);
  view.setUint32(12, lflag, true);
  bytes.set(cc, 16);
  return bytes;
}

/** @returns null when it is not so long as settings are. */
export function unpackTermios(bytes: Uint8Array): Termios | null {
  if (bytes.length !== TERMIOS_BYTES) return null;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const [iflag, oflag, cflag, lflag] = [0, 4, 8, 12].map((at) => view.getUint32(at, true)) as [
    number,
    number,
    number,
    number,
  ];
  return { iflag, oflag, cflag, lflag, cc: bytes.slice(16) };
}
