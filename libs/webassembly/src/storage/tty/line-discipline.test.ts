import { SIGINT, SIGQUIT, SIGTSTP } from '@drvs/dvos/processes';
import { beforeEach, describe, expect, it } from '@jest/globals';
import { ECHO, ICANON, ISIG, NOFLSH, OPOST, sane, type Termios, VMIN } from '../../abi/termios.js';
import { LineDiscipline, MAX_INPUT_BYTES, MAX_LINE_BYTES } from './line-discipline.js';

let shown: string;
let signals: number[];
let line: LineDiscipline;

beforeEach(() => {
  shown = '';
  signals = [];
  line = new LineDiscipline({
    show: (bytes) => {
      shown += Buffer.from(bytes).toString('latin1');
    },
    signal: (number) => void signals.push(number),
  });
});

const type = (text: string): number => line.input(Buffer.from(text));
const seen = (): string => Buffer.from(shown, 'latin1').toString();

/** What a read gives; null: it waits. */
function read(maxBytes = 1000): string | null {
  const target = Buffer.alloc(maxBytes);
  const count = line.read(target);
  return count === null ? null : target.subarray(0, count).toString();
}

function set(change: Partial<Termios>, flush = false): void {
  line.configure({ ...sane(), ...change }, flush);
}
const without = (...flags: number[]): number => flags.reduce((all, flag) => all & ~flag, sane().lflag);

describe('lines', () => {
  it('are read when they are finished, one by one, in as many reads as it takes', () => {
    type('one\rtw');
    expect(read(2)).toBe('on');
    expect(read()).toBe('e\n');
    expect(read()).toBeNull();
    type('o\nthree\n');
    expect([read(), read(), read()]).toEqual(['two\n', 'three\n', null]);
    expect(shown).toBe('one\r\ntwo\r\nthree\r\n');
  });

  it.each([
    ['the last character', 'lsx\x7f\r', 'ls\n', 'lsx\b \b\r\n'],
    ['it by backspace too', 'lsx\b\r', 'ls\n', 'lsx\b \b\r\n'],
    ['all bytes and columns of a wide character', '漢\x7f\r', '\n', '漢\b \b\b \b\r\n'],
    ['a word and the blanks behind it', 'cat two  \x17\r', 'cat \n', `cat two  ${'\b \b'.repeat(5)}\r\n`],
    ['the line', 'rm all\x15ls\r', 'ls\n', `rm all${'\b \b'.repeat(6)}ls\r\n`],
    ['both columns of a control character', '\x16\x03\x7f\r', '\n', '^C\b \b\b \b\r\n'],
    ['nothing where there is nothing', '\x7f\x17\x15a\r', 'a\n', 'a\r\n'],
  ])('can be corrected: erases %s', (_what, typed, heard, echoed) => {
    type(typed);
    expect(read()).toBe(heard);
    expect(seen()).toBe(echoed);
  });

  it('are shown again after ^R', () => {
    type('abc\x12');
    expect(shown).toBe('abc^R\r\nabc');
  });

  it('end without a newline at ^D, which on an empty line is the end of the file', () => {
    type('half\x04');
    expect(read()).toBe('half');
    type('\x04');
    expect([line.readable(), read(), read()]).toEqual([0, '', null]);
  });

  it('refuse by a bell what is too long, and can still be finished', () => {
    type('x'.repeat(MAX_LINE_BYTES + 5));
    expect(shown.endsWith('\x07'.repeat(6))).toBe(true);
    type('\r');
    expect(read(10_000)).toHaveLength(MAX_LINE_BYTES);
  });
});

describe('keys that are not for reading', () => {
  it('signal the foreground group and throw away what was typed', () => {
    type('rm -r\x03\x1a\x1c');
    expect(signals).toEqual([SIGINT, SIGTSTP, SIGQUIT]);
    expect(shown).toBe('rm -r^C^Z^\\');
    type('\r');
    expect(read()).toBe('\n');
  });

  it('keep what was typed with NOFLSH, and are text without ISIG or behind ^V', () => {
    set({ lflag: sane().lflag | NOFLSH });
    type('a\x03b\r');
    expect(read()).toBe('ab\n');
    set({ lflag: without(ISIG) });
    type('\x03\r');
    set({});
    type('\x16\x03\r');
    expect([read(), read(), signals]).toEqual(['\x03\n', '\x03\n', [SIGINT]]);
  });

  it('stop the output and let it go on', () => {
    type('\x13');
    expect(line.isStopped).toBe(true);
    type('\x11');
    expect([line.isStopped, shown, read()]).toEqual([false, '', null]);
    type('\x13\x03');
    expect(line.isStopped).toBe(false);
  });
});

describe('without lines', () => {
  const raw = { lflag: without(ICANON, ECHO, ISIG), iflag: 0, oflag: 0 };

  it('every key is read as it is, when as many are there as were asked for', () => {
    set(raw);
    type('a\r\x03\x7f');
    expect([read(1), read(), read(), shown, signals]).toEqual(['a', '\r\x03\x7f', null, '', []]);
    const { cc } = sane();
    cc[VMIN] = 3;
    set({ ...raw, cc });
    type('ab');
    expect([read(), read(2)]).toEqual([null, 'ab']);
    cc[VMIN] = 0;
    expect(read()).toBe('');
  });

  it('what was being typed on a line can be read, unless it is thrown away', () => {
    type('half');
    set(raw);
    expect(read()).toBe('half');
    set({});
    type('line\r\x04');
    set(raw);
    expect(read()).toBe('line\n\x04');
    set({});
    type('gone');
    set({}, true);
    expect(read()).toBeNull();
  });
});

describe('a terminal that nobody reads', () => {
  it('takes only so much, but hears ^C', () => {
    const lines = 'x'
      .repeat(1023)
      .concat('\r')
      .repeat(MAX_INPUT_BYTES / 1024);
    expect(type(`${lines}more`)).toBe(MAX_INPUT_BYTES);
    expect(type('more\x03ls\r')).toBe(8);
    expect([signals, read()]).toEqual([[SIGINT], 'ls\n']);
  });
});

describe('what programs write', () => {
  it('begins its lines at the left, unless that is turned off', () => {
    line.write(Buffer.from('a\nb'));
    set({ oflag: sane().oflag & ~OPOST });
    line.write(Buffer.from('\n'));
    expect(shown).toBe('a\r\nb\n');
  });

  it('says where a tab ends that is erased', () => {
    line.write(Buffer.from('$ '));
    type('\tx\x7f\x7f');
    expect(shown).toBe(`$ \tx${'\b \b'.repeat(7)}`);
  });
});

it('goes on at another home in the middle of a line', () => {
  type('first\rsec');
  const other = new LineDiscipline({ show: () => {}, signal: () => {} });
  other.restore(line.settings, JSON.parse(JSON.stringify(line.pack())));
  line = other;
  type('x\x7fond\r');
  expect([read(), read()]).toEqual(['first\n', 'second\n']);
});
