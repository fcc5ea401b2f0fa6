/** Program output as a terminal would show it: colours and overwritten lines. Other control sequences are dropped. */

interface Style {
  color?: string;
  backgroundColor?: string;
  fontWeight?: 'bold';
  fontStyle?: 'italic';
  textDecoration?: 'underline';
}

interface StyledText {
  text: string;
  style: Style;
}

/** The eight ANSI colours, light enough to read on the panel's dark background, and dark enough to read on. */
const FOREGROUNDS = ['#8b9a9e', '#ff6b6b', '#69db7c', '#ffd43b', '#74c0fc', '#e599f7', '#66d9e8', '#f1f3f5'];
const BACKGROUNDS = ['#000000', '#7a1c1c', '#1b5226', '#5c4a00', '#173f73', '#59206b', '#0b4f5a', '#495057'];
const ATTRIBUTES: Readonly<Record<number, Style>> = {
  1: { fontWeight: 'bold' },
  3: { fontStyle: 'italic' },
  4: { textDecoration: 'underline' },
  22: { fontWeight: undefined },
  23: { fontStyle: undefined },
  24: { textDecoration: undefined },
  39: { color: undefined },
  49: { backgroundColor: undefined },
};
/** ECMA-48: a control sequence, an operating system command, another escape sequence, or one character. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is parsed
const TOKEN = /\x1b\[([0-?]*)[ -/]*([@-~]?)|\x1b\][^\x07\x1b\n]*|\x1b[ -/]*[0-~]?|./gsu;

export function styledOutput(output: string): StyledText[] {
  const lines: StyledText[][] = [[]];
  let row = 0;
  let column = 0;
  let style: Style = {};
  for (const [text, parameters = '', command] of output.matchAll(TOKEN)) {
    const line = lines[row]!;
    const number = Number.parseInt(parameters, 10) || 0;
    if (text === '\n') {
      lines[++row] ??= [];
      column = 0;
    } else if (text === '\r') column = 0;
    else if (text === '\b') column = Math.max(0, column - 1);
    else if (command === 'm') style = restyled(style, parameters.split(';').map(Number));
    else if (command === 'A') row = Math.max(0, row - (number || 1));
    else if (command === 'G') column = Math.max(0, number - 1);
    else if (command === 'K' && number === 1) line.fill({ text: ' ', style }, 0, column + 1);
    else if (command === 'K') line.length = number === 0 ? column : 0;
    else if (text >= ' ' || text === '\t') line[column++] = { text, style };
    // The cursor never passes the end of a line, so the result is no longer than the output.
    column = Math.min(column, lines[row]!.length);
  }
  return joined(lines);
}

function joined(lines: readonly StyledText[][]): StyledText[] {
  const runs: StyledText[] = [{ text: '', style: {} }];
  for (const [row, line] of lines.entries()) {
    if (row > 0) runs.at(-1)!.text += '\n';
    for (const cell of line) {
      const run = runs.at(-1)!;
      if (run.style === cell.style) run.text += cell.text;
      else runs.push({ ...cell });
    }
  }
  return runs.filter(({ text }) => text !== '');
}

function restyled(before: Style, codes: number[]): Style {
  let style = { ...before };
  for (let code = codes.shift(); code !== undefined; code = codes.shift()) {
    const group = Math.floor(code / 10);
    if (code === 0) style = {};
    else if (code in ATTRIBUTES) Object.assign(style, ATTRIBUTES[code]);
    else if (code === 38) style.color = extendedColour(codes, FOREGROUNDS);
    else if (code === 48) style.backgroundColor = extendedColour(codes, BACKGROUNDS);
    else if (group === 3 || group === 9) style.color = FOREGROUNDS[code % 10];
    else if (group === 4 || group === 10) style.backgroundColor = BACKGROUNDS[code % 10];
  }
  return style;
}

/** Consumes `2;r;g;b`, or `5;n` of xterm's 256 colours. */
function extendedColour(codes: number[], palette: readonly string[]): string | undefined {
  if (codes.shift() === 2) return `rgb(${codes.splice(0, 3)})`;
  const index = codes.shift() ?? 0;
  if (index < 16) return palette[index % 8];
  if (index >= 232) return `rgb(${Array(3).fill(8 + (index - 232) * 10)})`;
  const levels = [36, 6, 1].map((step) => Math.floor((index - 16) / step) % 6);
  return `rgb(${levels.map((level) => level && 55 + level * 40)})`;
}
