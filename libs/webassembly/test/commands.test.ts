import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { WASI } from 'node:wasi';
import { constants, gunzipSync, gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { guestPath } from '../../../test/conformance/drvm.js';
import { asTranscript, readTranscript } from './transcript.js';

/** What there is before each command of the transcript. */
const FILES: Record<string, string> = {
  'fruits.txt': 'pear\napple\nfig\nApple\npear\nbanana\n',
  'people.csv': 'Ana,Física,42\nLuis,Química,7\nMaría,Física,19\nJosé,Historia,7\n',
  'numbers.txt': '10\n9\n2.5\n-3\n100\n9\n',
  'log/a.log': 'start\nerror: disk full\nstop\n',
  'log/deep/b.log': 'Error: again\nfine\n',
  'log/.hidden': 'secret\n',
  'open-end': 'no newline',
  empty: '',
};
/** 14 March 2026, for all of them. */
const CHANGED_AT = 1_773_500_000;

/** The commands as others run them, under Node's own WASI: what needs other processes is tested where there are some. */
describe('the commands of the system', () => {
  let module: WebAssembly.Module;
  let folder: string;
  beforeAll(async () => {
    module = await WebAssembly.compile(readFileSync(guestPath('userland')) as Uint8Array<ArrayBuffer>);
    folder = mkdtempSync(join(tmpdir(), 'drvs-userland-'));
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  function run(args: string[], root: string, input: string): { output: string; code: number } {
    const [stdin, stdout, stderr] = ['in', 'out', 'err'].map((name) => join(folder, name)) as [
      string,
      string,
      string,
    ];
    writeFileSync(stdin, input);
    const files = [openSync(stdin, 'r'), openSync(stdout, 'w'), openSync(stderr, 'w')] as const;
    try {
      const wasi = new WASI({
        version: 'preview1',
        args,
        env: { PWD: '/', TZ: 'UTC0' },
        preopens: { '/': root },
        stdin: files[0],
        stdout: files[1],
        stderr: files[2],
        returnOnExit: true,
      });
      const dvos = new Proxy({}, { get: () => () => ENOSYS });
      const instance = new WebAssembly.Instance(module, { ...wasi.getImportObject(), dvos });
      const code = wasi.start(instance);
      return { output: readFileSync(stdout, 'utf8') + readFileSync(stderr, 'utf8'), code };
    } finally {
      for (const file of files) closeSync(file);
    }
  }

  const cases = readTranscript(new URL('commands.transcript', import.meta.url));
  it.each(cases.map((each) => [each.command, each] as const))('%s', (_name, { command: line, expected }) => {
    const { commands, input } = parse(line);
    const root = mkdtempSync(join(folder, 'root-'));
    for (const [name, text] of Object.entries(FILES)) {
      mkdirSync(dirname(join(root, name)), { recursive: true });
      writeFileSync(join(root, name), text);
      utimesSync(join(root, name), CHANGED_AT, CHANGED_AT);
    }
    let output = '';
    let code = 0;
    for (const command of commands) {
      const result = run(command, root, input);
      output += result.output;
      code = result.code;
    }
    expect(asTranscript(output, code)).toBe(expected);
  });

  it('print all there is, however much', () => {
    const numbers = Array.from({ length: 50_000 }, (_, index) => `${index + 1}\n`).join('');
    expect(run(['seq', '50000'], folder, '')).toEqual({ output: numbers, code: 0 });
    expect(run(['sort', '-n'], folder, numbers)).toEqual({ output: numbers, code: 0 });
    const words = numbers.trim().split('\n');
    expect(run(['echo', ...words], folder, '')).toEqual({ output: `${words.join(' ')}\n`, code: 0 });
  });

  it('compress what zlib decompresses, nearly as well, and the other way round', () => {
    const root = mkdtempSync(join(folder, 'gzip-'));
    const [plain, packed] = [join(root, 'a'), join(root, 'a.gz')];
    const program = readFileSync(guestPath('userland'));
    for (const bytes of [
      Buffer.alloc(0),
      Buffer.from('a'),
      Buffer.alloc(65_536),
      program,
      gzipSync(program),
    ]) {
      writeFileSync(plain, bytes);
      expect(run(['gzip', '-7', 'a'], root, '')).toEqual({ output: '', code: 0 });
      expect(gunzipSync(readFileSync(packed)).equals(bytes)).toBe(true);
      expect(readFileSync(packed).length).toBeLessThan(1.1 * gzipSync(bytes).length + 150);
      const kinds = [{}, { level: 0 }, { strategy: constants.Z_FIXED }];
      writeFileSync(packed, Buffer.concat(kinds.map((options) => gzipSync(bytes, options))));
      expect(run(['gunzip', 'a.gz'], root, '')).toEqual({ output: '', code: 0 });
      expect(readFileSync(plain).equals(Buffer.concat(kinds.map(() => bytes)))).toBe(true);
    }
  }, 60_000);

  it('keep a compressed file that is damaged or cut short, and nothing made of it', () => {
    const root = mkdtempSync(join(folder, 'gzip-'));
    const whole = gzipSync(Object.values(FILES).join(''));
    for (let at = 10; at < whole.length; at += 5) {
      for (const bytes of [whole.subarray(0, at), whole.with(at, ~whole[at]!)]) {
        writeFileSync(join(root, 'a.gz'), bytes);
        expect([run(['gunzip', 'a.gz'], root, '').code, readdirSync(root)]).toEqual([1, ['a.gz']]);
      }
    }
  }, 60_000);

  it('are told by the file of names, each with its manual', () => {
    const names = readFileSync(guestPath('userland').replace('.wasm', '.names'), 'utf8').trim().split('\n');
    expect(names.length).toBeGreaterThan(40);
    for (const name of names) {
      const { output, code } = run(['man', name], folder, '');
      expect([code, output.split('\n')[1]]).toEqual([0, expect.stringContaining(`    ${name} - `)]);
    }
  });
});

/** What calls of the kernel give where there is none. */
const ENOSYS = -38;

/**
 * Without a shell: several commands joined by `&&`, words with quotes, and behind a bar what they read, as in
 * `sort -n | 10\n9\n`. The input begins at the first bar outside of quotes.
 */
function parse(line: string): { commands: string[][]; input: string } {
  let command = line;
  let input = '';
  for (let at = line.indexOf(' | '); at >= 0; at = line.indexOf(' | ', at + 1)) {
    if ((line.slice(0, at).match(/'/g)?.length ?? 0) % 2 === 1) continue;
    command = line.slice(0, at);
    input = line
      .slice(at + 3)
      .replace(/\\(u[0-9a-f]{4}|n|t)/g, (escaped) => JSON.parse(`"${escaped}"`) as string);
    break;
  }
  return { commands: command.split(' && ').map(words), input };
}

function words(command: string): string[] {
  return (command.match(/(?:[^\s'"]|'[^']*'|"[^"]*")+/g) ?? []).map((word) =>
    word.replace(/'([^']*)'|"([^"]*)"/g, (_, single?: string, double?: string) => single ?? double ?? ''),
  );
}
