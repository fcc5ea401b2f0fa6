import { readFileSync } from 'node:fs';

/**
 * A session at a terminal, as a table of tests:
 *
 *     $ sort numbers             the command; further lines of it begin with `> `
 *     10                         what it prints, first to standard output and then to standard error
 *     9
 *     [1]                        its exit code, unless that is 0
 *
 * Output that does not end with a line's end has NO_END there.
 */
export interface TranscriptCase {
  command: string;
  expected: string;
}

const NO_END = '␄';

export function readTranscript(file: URL): TranscriptCase[] {
  const [, ...parts] = `\n${readFileSync(file, 'utf8')}`.split('\n$ ');
  return parts.map((part) => {
    const lines = part.replace(/\n$/, '').split('\n');
    let end = 1;
    while (lines[end]?.startsWith('> ') || lines[end] === '>') end++;
    const command = lines.slice(0, end).map((line, index) => (index === 0 ? line : line.slice(2)));
    return { command: command.join('\n'), expected: lines.slice(end).join('\n') };
  });
}

export function asTranscript(output: string, code: number): string {
  const text = output.replaceAll('\0', '␀');
  const lines = text === '' ? [] : (text.endsWith('\n') ? text.slice(0, -1) : text + NO_END).split('\n');
  if (code !== 0) lines.push(`[${code}]`);
  return lines.join('\n');
}
