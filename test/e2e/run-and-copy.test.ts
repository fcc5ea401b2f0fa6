import { execFileSync, spawn } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer, text } from 'node:stream/consumers';
import { encodeFrame, OUTPUT_WINDOW_BYTES } from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { unzipSync } from 'fflate';
import { guestPath } from '../conformance/drvm.js';
import { cCompiler, compileC } from '../support/c-program.js';
import { putFile, succeed } from '../support/drvm-files.js';
import { labDescribe } from '../support/lab.js';
import { testWith } from '../support/requirements.js';
import { eventually, ROOT, type Stack, startStack, untilNodesReport, words } from '../support/stack.js';

const LONG_MS = 180_000;
const CLI = join(ROOT, 'apps/cli/dist/main.js');
const folder = mkdtempSync(join(tmpdir(), 'drvs-io-'));
let stack: Stack;

const options = () => ({
  cwd: folder,
  env: { PATH: process.env.PATH, DRVS_URL: stack.url, DRVS_TOKEN: stack.token },
});
const start = (line: string) => spawn(process.execPath, [CLI, ...words(line)], options());
const sha256 = (bytes: Buffer) => createHash('sha256').update(bytes).digest('hex');

async function sh(script: string) {
  const child = spawn(
    'bash',
    [
      '--norc',
      '-eo',
      'pipefail',
      '-c',
      `drvs() { "$0" "${CLI}" "$@"; }; exec </dev/null; ${script}`,
      process.execPath,
    ],
    options(),
  );
  const [stdout, stderr, [code]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'exit'),
  ]);
  return { stdout, stderr, code };
}

async function output(script: string) {
  const { stdout, stderr, code } = await sh(script);
  expect({ code, stderr: code === 0 ? '' : stderr + stdout }).toEqual({ code: 0, stderr: '' });
  return stdout.trim();
}

const failure = (pattern: RegExp) => ({ code: 1, stderr: expect.stringMatching(pattern) });
const namesIn = async (path: string, drvm = 'lab') =>
  (await stack.list<{ path: string }>(`drvms/${drvm}/files?list=true&path=${path}`)).map((each) =>
    each.path.split('/').at(-1),
  );
const processNamed = async (name: string) =>
  (await stack.list<{ pid: number; command: string }>('drvms/lab/processes')).find(({ command }) =>
    command.startsWith(name),
  );

async function blocked(name: string) {
  const { pid } = await eventually(`${name} runs`, () => processNamed(name));
  await eventually(
    'its window is full',
    async () => (await stack.printed('lab', pid)).length >= OUTPUT_WINDOW_BYTES / 2,
  );
  return pid;
}

beforeAll(async () => {
  stack = await startStack('--no-demo', '--no-portal', '--nodes', '2');
  await stack.rest('POST', 'tenants', { name: 'physics', quota: {} });
  await output('drvs drvm create lab --tenant physics --cpu 1.2 --memory 640Mi --disk 2Gi --nodes 2');
  await output(
    'drvs drvm create jobs --tenant physics --dvos batch --cpu 0.3 --memory 256Mi --disk 1Gi --nodes 1',
  );
}, 300_000);

afterAll(async () => {
  await stack?.stop();
  execFileSync('chmod', ['-R', 'u+rwX', folder]);
  rmSync(folder, { recursive: true });
}, LONG_MS);

labDescribe('drvs run, attached', () => {
  test(
    'delivers 100 MB',
    async () => {
      expect(await output('drvs run lab /bin/head -c 100000000 /dev/zero | wc -c')).toBe('100000000');
    },
    LONG_MS,
  );

  test(
    'is exact in both directions with a stalled reader, a migration and a killed API',
    async () => {
      const input = randomBytes(20_000_000);
      const child = start('run lab -i --node node1 /bin/cat');
      const exit = once(child, 'exit');
      child.stdin.end(input);
      const pid = await blocked('cat');
      await output(`drvs migrate lab ${pid} --to node2`);
      process.kill((await stack.parts()).find(({ name }) => name === 'api')!.pid!, 'SIGKILL');
      const [received, stderr] = await Promise.all([buffer(child.stdout), text(child.stderr)]);
      expect([stderr, received.length, sha256(received)]).toEqual(['', input.length, sha256(input)]);
      expect(await exit).toEqual([0, null]);
      await untilNodesReport(stack);
    },
    LONG_MS,
  );

  let abandoned: number;
  test('--stdin - delivers a line before the input has ended', async () => {
    const child = start('run lab --stdin - /bin/cat');
    for (const line of ['one\n', 'two\n']) {
      child.stdin.write(line);
      expect(String(await once(child.stdout, 'data'))).toBe(line);
    }
    abandoned = (await processNamed('cat'))!.pid;
    child.kill('SIGKILL');
  });

  test('ends with a program that leaves its input unread', async () => {
    expect(await output('drvs run lab -i /bin/head -n 2 < <(yes)')).toBe('y\ny');
  });

  test('keeps the order of two streams that share a pipe', async () => {
    const script = 'for n in $(seq 200); do echo o$n; echo e$n >&2; done';
    expect(await output(`drvs run lab -e PATH=/bin /bin/sh -c '${script}' 2>&1 | cat`)).toBe(
      await output(`(${script}) 2>&1`),
    );
  });

  test('a closed pipe ends the children of the program too', async () => {
    expect(await sh("drvs run lab /bin/sh -c '/bin/yes; true' | head -n 1")).toEqual({
      code: 141,
      stdout: 'y\n',
      stderr: '',
    });
    await eventually(
      'yes has ended',
      async () => !(await processNamed('/bin/yes')) && !(await processNamed('yes')),
    );
  });

  test('fails when its output cannot be written', async () => {
    expect(await sh('drvs run lab /bin/hello > /dev/full')).toMatchObject(failure(/ENOSPC.*OutputLost/));
  });

  testWith('clang')(
    'a redirected stream is not a terminal',
    async () => {
      for (const name of ['terminals', 'lines'])
        await compileC(
          (await cCompiler())!,
          join(ROOT, `test/e2e/programs/${name}.c`),
          join(folder, `${name}.wasm`),
        );
      expect(await output('drvs run lab terminals.wasm; drvs run lab -t terminals.wasm')).toBe('000\n011');
      expect(await output('drvs run lab --node node2 lines.wasm 20000 | wc -l')).toBe('20000');
    },
    LONG_MS,
  );

  test(
    'logs and batch jobs fail when output is missing',
    async () => {
      const pid = await output('drvs run lab -d /bin/head -c 10000000 /dev/zero');
      await stack.rest('GET', `drvms/lab/processes/${pid}/wait?timeoutSeconds=120`);
      expect(await sh(`drvs logs lab ${pid} | wc -c`)).toMatchObject(
        failure(/of 10000000 bytes.*OutputLost/),
      );
      const job = `head -c 1048600 /dev/zero | drvs run jobs -i ${guestPath('cat')} | wc -c`;
      expect(await sh(job)).toMatchObject(failure(/24 of 1048600 bytes/));
    },
    LONG_MS,
  );

  test(
    'leaves no uploads behind',
    async () => {
      const cat = guestPath('cat');
      await output('echo hello > input');
      expect(
        await output(`drvs run lab --stdin input ${cat} & drvs run lab --restart -i ${cat} < input; wait $!`),
      ).toBe('hello\nhello');
      expect(await output(`drvs logs lab -f $(drvs run lab -d --stdin input ${cat})`)).toBe('hello');
      expect(await sh(`drvs run lab --node nowhere ${cat}`)).toMatchObject(failure(/nowhere/));
      expect(await namesIn('/tmp/run')).toEqual([]);
      for (const job of (await output(`seq 20 | drvs batch submit jobs --each ${guestPath('hello')}`)).split(
        '\n',
      ))
        expect(
          (await stack.rest('GET', `drvms/jobs/processes/${job}/wait?timeoutSeconds=120`)).body,
        ).toMatchObject({
          exitCode: 0,
        });
      expect(await namesIn('/tmp/run', 'jobs')).toEqual([]);
    },
    LONG_MS,
  );

  test(
    'the program of a killed client gets an error, not an end of file',
    async () => {
      const { body } = await stack.rest('GET', `drvms/lab/processes/${abandoned}/wait?timeoutSeconds=120`);
      expect(body).toMatchObject({ exitCode: 1 });
    },
    LONG_MS,
  );
});

describe('drvs cp', () => {
  test(
    'a tree comes back with its contents, links, modes and times, also over an earlier copy',
    async () => {
      await output(`mkdir -p tree/{empty,locked,many/a,many/a.b} back; cd tree
      for n in $(seq 600); do echo $n > many/a/$n; done
      head -c 3000000 /dev/urandom > locked/large
      touch zero 'año %41 +#?' $'new\\nline' 'back\\slash' ${'n'.repeat(255)} many/a.b/x
      ln -s nowhere dangling; ln -s . loop; ln -s /etc absolute; ln -s zero link
      chmod 751 zero; chmod 400 locked/large; chmod 555 locked; chmod 1777 empty
      find . -exec touch -h -d '2001-02-03 04:05:06.123456' {} +; touch -d '2001-01-01 00:00:00.123' .`);
      const listing = (path: string) => output(`find ${path} -printf '%P %y %m %.16T@ %l\\n' | sort`);
      for (const _round of [1, 2]) {
        await output(
          'drvs cp -r tree lab:/home; drvs cp -r lab:/home/tree back; diff -r --no-dereference tree back/tree',
        );
        expect(await listing('back/tree')).toBe(await listing('tree'));
      }
      expect(
        await output('drvs cp tree/dangling lab:/tmp/; drvs cp lab:/tmp/dangling .; readlink dangling'),
      ).toBe('nowhere');
    },
    LONG_MS,
  );

  test.each(['..', '../', '../.', '../sub/..'].entries().toArray())(
    'case %i: %s copies contents, and only into the target',
    async (n, source) => {
      await stack.rest('POST', 'drvms/lab/files/directories', { path: `/dots${n}/in`, parents: true });
      await output(
        `mkdir -p dots/sub out${n}/in; touch dots/file; (cd dots/sub; drvs cp -r ${source} lab:/dots${n}/in/)`,
      );
      expect([await namesIn(`/dots${n}`), await namesIn(`/dots${n}/in`)]).toEqual([['in'], ['file', 'sub']]);
      await output(`drvs cp -r lab:/dots${n}/in/sub/${source} out${n}/in`);
      expect(await output(`cd out${n}; find * | sort`)).toBe('in\nin/file\nin/sub');
    },
  );

  test('writes through no link that is in the target', async () => {
    await output(`mkdir -p links plain/sub outside; echo kept > outside/file; echo new | tee plain/file > plain/sub/new
      ln -s ../outside links/sub; ln -s ../outside/file links/file
      for name in links plain outside; do drvs cp -r $name lab:/; done`);
    expect(await sh('drvs cp -r plain/. lab:/links')).toMatchObject(failure(/links\/sub is a symlink/));
    expect(await sh('drvs cp -r lab:/plain/. links')).toMatchObject(failure(/links\/sub exists here/));
    expect(await namesIn('/outside')).toEqual(['file']);
    expect(await output('cat outside/* links/file; drvs cp lab:/outside/file -')).toBe('kept\nnew\nkept');
  });

  test('copies what it can, and fails for the rest', async () => {
    const result = await sh(
      "mkdir odd; touch odd/good odd/$'a\\xf1o'; mkfifo odd/pipe; drvs cp -r odd lab:/",
    );
    expect(result).toMatchObject(failure(/must be UTF-8.*pipe is a special file.*CopyIncomplete/s));
    expect(await namesIn('/odd')).toEqual(['good']);
  });

  test('reads from a pipe and writes to one', async () => {
    expect(
      await output(
        'drvs cp <(echo piped) lab:/piped; mkfifo fifo; drvs cp lab:/piped fifo & cat fifo; wait $!',
      ),
    ).toBe('piped');
  });

  test(
    'copies several sources into a directory, in both directions',
    async () => {
      const result =
        await sh(`mkdir -p several/dir returned; cd several; echo a > a; echo b > b; echo c > dir/a
      drvs cp -r a absent b dir lab:/run`);
      expect(result).toMatchObject(failure(/absent was not copied.*CopyIncomplete/s));
      expect(
        await output('drvs cp -r lab:/run/a lab:/run/b lab:/run/dir returned; diff -r several returned'),
      ).toBe('3 files, 6 B');
      for (const [line, message] of [
        ['several/a several/b lab:/run/a', /is not a directory/],
        ['several/a several/dir/a lab:/tmp', /several sources are named a/],
        ['lab:/run/a jobs:/b returned', /several DRVMs/],
      ] as const)
        expect(await sh(`drvs cp ${line}`)).toMatchObject({
          code: 2,
          stderr: expect.stringMatching(message),
        });
    },
    LONG_MS,
  );

  test(
    '--zip saves a directory as an archive',
    async () => {
      await output(`mkdir zipped; (cd zipped; touch $(seq 600); head -c 2500000 /dev/urandom > large; ln -s large link)
      drvs cp -r zipped lab:/; drvs cp --zip lab:/zipped .`);
      const files = unzipSync(readFileSync(join(folder, 'zipped.zip')));
      expect(Object.keys(files)).toHaveLength(603);
      expect(sha256(files['zipped/large'])).toBe(sha256(readFileSync(join(folder, 'zipped/large'))));
      expect(Buffer.from(files['zipped/link']).toString()).toBe('large');
      expect(await sh('drvs cp --zip lab:/zipped/large x.zip')).toMatchObject(failure(/is not a directory/));
    },
    LONG_MS,
  );

  const file = { path: 'x', kind: 'file', mode: 0o644, modifiedMs: 0, inline: true };
  test.each([
    [
      'a path that leaves the directory',
      encodeFrame({ entries: [{ ...file, path: '../x' }] }),
      'InvalidInput',
    ],
    ['missing content', encodeFrame({ entries: [{ ...file, size: 9 }] }), 'InvalidInput'],
    ['garbage', Buffer.from('garbage'), 'InvalidInput'],
    ['an oversized batch', Buffer.alloc(4_000_000), 'PayloadTooLarge'],
  ])('the API refuses %s', async (_name, body, code) => {
    const headers = { authorization: `Bearer ${stack.token}`, 'content-type': 'application/octet-stream' };
    const response = await fetch(`${stack.url}/api/v1/drvms/lab/files/tree?path=/tmp`, {
      method: 'PUT',
      headers,
      body,
    });
    expect(await response.json()).toMatchObject({ code });
  });
});

describe('text files', () => {
  const read = async (path: string) => (await stack.rest('GET', `drvms/lab/files/text?path=${path}`)).body;
  const save = (path: string, text: string, version: string) =>
    stack.rest('PUT', 'drvms/lab/files/text', { path, text, version });

  test(
    'drvs edit keeps the mode, the byte order mark and the line ends',
    async () => {
      const script = `printf '\\xef\\xbb\\xbfold\\r\\n' > script; chmod 751 script; drvs cp script lab:/
      EDITOR='sed -i s/old/new/' drvs edit lab:/script >&2`;
      await output(script);
      expect(await read('/script')).toMatchObject({ text: '\uFEFFnew\r\n', encoding: 'utf-8' });
      expect((await stack.rest('GET', 'drvms/lab/files?path=/script')).body).toMatchObject({ mode: 0o751 });
    },
    LONG_MS,
  );

  test('of concurrent saves one wins, and the others change nothing', async () => {
    await putFile(stack, 'lab', '/shared/notes', 'first');
    const { version } = await read('/shared/notes');
    const saves = await Promise.all(['a', 'b', 'c'].map((text) => save('/shared/notes', text, version)));
    expect(saves.map(({ status }) => status).sort()).toEqual([200, 412, 412]);
    expect(await read('/shared/notes')).toEqual(saves.find(({ status }) => status === 200).body);
    expect(await namesIn('/shared')).toEqual(['notes']);
  });

  test.each([
    ['windows-1252', Buffer.from('a\xf1o', 'latin1'), 'año'],
    ['utf-16le', Buffer.from('\uFEFFaño', 'utf16le'), '\uFEFFaño'],
    ['binary', Buffer.from('\0asm'), ''],
    ['utf-8', Buffer.from('€'.repeat(400_000)), '€'.repeat(349_525)],
  ])('a file that is read-only is shown as %s', async (encoding, bytes, text) => {
    await putFile(stack, 'lab', '/other', bytes);
    expect(await read('/other')).toMatchObject({ encoding, text, version: null });
    expect((await save('/other', 'x', sha256(bytes))).status).toBe(412);
  });
});

// Last, since it stops the DRVM.
test(
  'the history has the results of a stopped DRVM',
  async () => {
    const started = async (script: string) =>
      (await stack.rest('POST', 'drvms/lab/processes', { program: '/bin/sh', args: ['-c', script] })).body
        .pid;
    await stack.rest(
      'GET',
      `drvms/lab/processes/${await started('echo out; echo err >&2; exit 3')}/wait?timeoutSeconds=120`,
    );
    const pid = await started('echo begun; sleep 9999');
    await eventually('it has begun', async () => (await stack.printed('lab', pid)) === 'begun\n');
    await succeed(stack, 'drvms/lab/stop');
    expect(await output('drvs runs lab -n 2')).toMatch(/stopped .*sleep 9999'\n.* exit 3 .*exit 3'$/);
    expect(await sh('drvs output lab')).toMatchObject({
      code: 0,
      stdout: 'begun\n',
      stderr: expect.stringContaining('cut off'),
    });
    const [, { number }] = await stack.list('drvms/lab/runs');
    expect(await output(`drvs output lab ${number}`)).toBe('out\nerr');
    expect(await stack.list('drvms/jobs/runs')).toEqual([]);
  },
  LONG_MS,
);

test(
  'drvs course hands files out to stopped DRVMs, keeps a changed one, and collects after the end',
  async () => {
    const created = await output(`mkdir -p course/tp1 && cd course
      printf 'Nombre,Apellido(s),Dirección de correo\\nMaría,Núñez,maria@example.edu\\nLuis,Paz,luis@example.edu\\n' > roster.csv
      drvs template create small --tenant physics --cpu 100m --memory 256Mi --lease 30d > /dev/null
      drvs course create redes --template small --roster roster.csv
      stat -c %a redes-invitations.csv; grep -c 'set-password#' redes-invitations.csv`);
    expect(created).toMatch(/María Núñez .* redes-maria +added\n[\s\S]*\n600\n2$/);

    const second = await output(`cd course; echo v1 > tp1/main.c; echo mine > mine
      drvs course hand-out redes tp1 > /dev/null
      drvs cp mine redes-maria:/home/tp1/main.c > /dev/null
      echo v2 > tp1/main.c; drvs course hand-out redes tp1`);
    expect(second.split('\n')).toEqual([
      'redes-maria: /home/tp1/main.c had been changed, and was kept',
      '1 file in /home: delivered to 2 of 2 DRVMs',
    ]);

    expect(await output('cd course; drvs course end redes --yes > /dev/null')).toBe('');
    expect(await output('cd course; drvs course collect redes /home/tp1')).toMatch(
      /^USER.*\nluis@example.edu +Luis Paz +untouched +-\n\nredes.zip: complete for 2 of 2 people$/,
    );
    const archive = unzipSync(readFileSync(join(folder, 'course/redes.zip')));
    const handedIn = (who: string) => Buffer.from(archive[`redes/${who}/main.c`]).toString();
    expect([handedIn('maria'), handedIn('luis')]).toEqual(['mine\n', 'v2\n']);
  },
  LONG_MS,
);
