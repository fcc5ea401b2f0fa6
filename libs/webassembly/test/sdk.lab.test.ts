import { execFile } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { Drvm } from '../../../test/conformance/drvm.js';
import { cCompiler, moduleOfC } from '../../../test/support/c-program.js';
import { parseTaskPage } from '../../../test/support/task-page.js';
import { KNOWN_IMPORTS } from '../src/loader/imports.js';

const ROOT = join(import.meta.dirname, '../../..');
const compiler = await cCompiler();
const read = (path: string) => readFileSync(join(ROOT, path), 'utf8');

describe('every call that the loader knows', () => {
  const calls = KNOWN_IMPORTS.filter(({ module }) => module === 'dvos');
  const listOf = (parameters: string) =>
    /^(void)?$/.test(parameters) ? [] : parameters.replace(/,\s*$/, '').split(',');
  const typeOf = (parameter: string) =>
    /\b(i64|int64_t)\b/.test(parameter) && !parameter.includes('*') ? 'i64' : 'i32';

  test.each<[string, RegExp, string[]]>([
    ['dvos.h', /^DVOS_CALL\((\w+)\)[^;]*?int dvos_\1\(([^;]*)\);/gm, []],
    [
      'assemblyscript/dvos/calls.ts',
      /@external\("dvos", "(\w+)"\)\s+export declare function \1_?\(([^)]*)\)/g,
      [],
    ],
    ['rust/src/sys.rs', /pub fn (?:r#)?(\w+)\(([^)]*)\)/g, ['setjmp', 'longjmp']],
  ])('is declared in %s with its parameters, and no other', (file, declaration, leftOut) => {
    const found = [...read(`libs/webassembly/sdk/${file}`).matchAll(declaration)];
    const wanted = calls.filter(({ name }) => !leftOut.includes(name));
    expect(found.map(([, name, parameters]) => `${name}(${listOf(parameters!).map(typeOf)})`).sort()).toEqual(
      wanted.map(({ name, parameters }) => `${name}(${parameters})`).sort(),
    );
  });

  test('has a row in docs/webassembly/calls.md, and no other has', () => {
    const [dvos, wasi] = read('docs/webassembly/calls.md')
      .split('\n## WASI\n')
      .map((part) => part.match(/^\|[^|]*/gm)!.join());
    const found = [...dvos!.matchAll(/`(\w+)\(([^)]*)\)`/g)];
    expect(found.map(([, name, parameters]) => `${name}/${listOf(parameters!).length}`).sort()).toEqual(
      calls.map(({ name, parameters }) => `${name}/${parameters.length}`).sort(),
    );
    const ofWasi = KNOWN_IMPORTS.filter(({ module }) => module === 'wasi_snapshot_preview1');
    expect(wasi!.match(/`\w+`/g)!.sort()).toEqual(ofWasi.map(({ name }) => `\`${name}\``).sort());
  });
});

describe('in a DRVM of three nodes', () => {
  let drvm: Drvm;
  let folder: string;

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'drvs-sdk-'));
    drvm = await Drvm.start({ lostAfterMs: 60_000 });
  }, 60_000);

  afterAll(async () => {
    await drvm?.stop();
    await rm(folder, { recursive: true, force: true });
  });

  async function expectOutput(program: string, args: string[], stdout: string): Promise<void> {
    const { pid } = await drvm.call('process.start', { program, args, node: 'node2' });
    expect(await drvm.outputOf(pid)).toMatchObject({ stdout, stderr: '', exit: { exitCode: 0 } });
  }

  for (const [page, language, source, hasTools] of [
    ['c', 'c', 'tour.c', compiler !== null],
    ['assemblyscript', 'ts', 'tour.ts', true],
    ['rust', 'rust', 'tour.rs', existsSync('/usr/lib/rustlib/wasm32-wasi')],
  ] as const) {
    (hasTools ? test : test.skip)(
      `the tutorial ${page}.md compiles and prints what it says`,
      async () => {
        const text = read(`docs/webassembly/tutorials/${page}.md`);
        const blocks = [...text.matchAll(/^```(\w+)\n(.*?)^```$/gms)].filter(([, kind]) => kind === language);
        await writeFile(join(folder, source), blocks.map(([, , code]) => code).join('\n'));
        const { script, output } = parseTaskPage(text)[0]!.blocks[0]!;
        // Debian's rustc: another one on PATH may lack the target.
        const env = {
          DRVS: ROOT,
          CC: compiler ?? '',
          PATH: `${ROOT}/node_modules/.bin:/usr/bin:${process.env.PATH}`,
        };
        await promisify(execFile)('sh', ['-ec', `rm -f tour.wasm\n${script}`], { cwd: folder, env });
        await drvm.upload(`/${page}`, await readFile(join(folder, 'tour.wasm')));
        await expectOutput(`/${page}`, [], `${output!.text}\n`);
      },
      180_000,
    );
  }

  (compiler === null ? test.skip : test)(
    'the POSIX layer has signals, sockets and mappings',
    async () => {
      const layer = join(ROOT, 'libs/webassembly/sdk/posix');
      const sources = [join(import.meta.dirname, 'dvos/posix.c'), join(layer, 'posix.c')];
      await drvm.upload(
        '/posix',
        await moduleOfC(compiler!, ['-Wall', '-Werror', '-isystem', layer, ...sources]),
      );
      for (const part of ['signals', 'sockets', 'mappings']) await expectOutput('/posix', [part], 'ok\n');
    },
    180_000,
  );
});
