import { createHash } from 'node:crypto';
import { DrvsError } from '@drvs/contracts';
import { describe, expect, test } from '@jest/globals';
import { WorkFolder } from './work-folder.js';

const LINK = Symbol('link');
const TAG = 'Signature: 8a477f597d28d172789f06886806bc55\n';

/** Serves the file calls of a DRVM, with pages of `pageSize` entries. @param times in ms, where a file's is not 0 */
function callOn(root, files, pageSize, times) {
  const foldersOf = (name) => name.split('/').map((_, at, parts) => parts.slice(0, at + 1).join('/'));
  const order = (name) => name.replaceAll('/', '\0');
  const names = [...new Set(Object.keys(files).flatMap(foldersOf))].sort((a, b) =>
    order(a) < order(b) ? -1 : 1,
  );
  const kindOf = (name) =>
    files[name] === undefined ? 'directory' : files[name] === LINK ? 'symlink' : 'file';
  const entryOf = (path) => ({
    path,
    kind: kindOf(path),
    size: files[path]?.length ?? 0,
    mode: 0o644,
    modifiedMs: times[path] ?? 0,
    modifiedAt: new Date(times[path] ?? 0).toISOString(),
  });
  return async (method, { path, after }) => {
    const name = path.slice(root.length + 1);
    if (name !== '' && !names.includes(name)) throw new DrvsError('NotFound', path);
    if (method === 'file.stat') return { result: entryOf(name) };
    if (method === 'file.read')
      return { result: { size: files[name].length, eof: true }, body: Buffer.from(files[name]) };
    if (method === 'file.list')
      return { result: names.filter((each) => foldersOf(each).at(-2) === name).map(entryOf) };
    const page = names.filter((each) => after === null || order(each) > order(after)).slice(0, pageSize);
    const next = page.length === pageSize ? page.at(-1) : null;
    return { result: { entries: page.map(entryOf), next }, body: new Uint8Array() };
  };
}

const PACKAGES = 'lib/python3.12/site-packages';
const HASH = createHash('sha256').update('pip').digest('base64url');
const VENV = {
  'pyvenv.cfg': '',
  lib64: LINK,
  'bin/python3': LINK,
  'bin/activate': '',
  'bin/pip': 'pip',
  'share/man/pip.1': '',
  [`${PACKAGES}/pip/main.py`]: 'pip',
  [`${PACKAGES}/pip/util.py`]: 'pip',
  [`${PACKAGES}/pip-24.dist-info/RECORD`]: [
    '../../../bin/pip,sha256=x,3',
    '../../../share/man/pip.1,,',
    '../../../bin/run.sh,sha256=x,99',
    'pip-24.dist-info/RECORD,,',
    `pip/main.py,sha256=${HASH},3`,
    `pip/util.py,sha256=${HASH},3`,
  ].join('\r\n'),
};
const CONDA = {
  'conda-meta/history': '',
  'conda-meta/python.json': JSON.stringify({ files: ['bin/python', 'lib/libz.so', 'lib/python3.12/os.py'] }),
  'bin/python': LINK,
  'lib/libz.so': '',
  'lib/python3.12/os.py': '',
};
const CACHES = {
  '__pycache__/a.cpython-312.pyc': '',
  '.ipynb_checkpoints/a-checkpoint.ipynb': '',
  'web/node_modules/.package-lock.json': JSON.stringify({ packages: { 'node_modules/react': {} } }),
  'web/node_modules/.bin/react': LINK,
  'web/node_modules/react/package.json': '',
  'web/node_modules/react/index.js': '',
  'target/CACHEDIR.TAG': TAG,
  'target/debug/deps/liba-0123456789abcdef.rlib': '',
};
const OWN = [
  '.cache/lru.c',
  '.venv/notes.md',
  '__pycache__/essay.txt',
  'bin/run.sh',
  'doc/CACHEDIR.TAG',
  'doc/conda-meta/notes.md',
  'include/x.h',
  'lib/solver.py',
  'node_modules/mine.js',
  'share/data.csv',
  'site-packages/mine.py',
];
const below = (folder, files) =>
  Object.fromEntries(Object.entries(files).map(([name, text]) => [`${folder}/${name}`, text]));

describe.each([2, 1_000])('a work folder that is listed in pages of %i', (pageSize) => {
  async function collect(files, root = '/home/tp', times = {}) {
    const folder = new WorkFolder(root, new Set(), 100);
    const entries = await Array.fromAsync(folder.entries(callOn(root, files, pageSize, times)));
    const copied = entries.filter(({ kind }) => kind === 'file');
    for (const entry of copied) folder.count(entry, '');
    return { names: copied.map(({ name }) => name), outcome: folder.result().outcome };
  }

  test.each([
    ['a venv', VENV],
    ['a virtualenv', { ...VENV, 'CACHEDIR.TAG': TAG }],
    ['a conda environment', CONDA],
    [
      'environments in folders',
      { ...below('.venv', { ...VENV, 'CACHEDIR.TAG': TAG }), ...below('env', CONDA) },
    ],
    ['caches', CACHES],
  ])("has all the student's files, and none of %s", async (_, generated) => {
    const files = { ...generated, ...Object.fromEntries(OWN.map((name) => [name, 'mine'])) };
    expect(await collect(files)).toEqual({ names: OWN, outcome: 'collected' });
  });

  test('leaves out the folders of tools in the home itself', async () => {
    const files = { '.cache/pip/http/a': '', '.cache/mine': '', 'tp/.cache/a': '' };
    expect((await collect(files, '/home')).names).toEqual(['tp/.cache/a', '.cache/mine']);
  });

  test("has the student's files inside the folders of tools", async () => {
    const own = [
      'env/conda-meta/broken.json',
      'env/lib/python3.12/mine.py',
      `${PACKAGES}/mine.py`,
      `${PACKAGES}/pip/main.py`,
      `${PACKAGES}/pip/mine.py`,
      'target/debug/report.md',
      'web/node_modules/mine/package.json',
      'web/node_modules/react/before.js',
      'web/node_modules/react/index.js',
    ];
    const files = { ...VENV, ...below('env', CONDA), ...CACHES };
    const { names, outcome } = await collect(
      { ...files, ...Object.fromEntries(own.map((name) => [name, 'own'])) },
      '/home/tp',
      {
        [`${PACKAGES}/pip/main.py`]: 1,
        [`${PACKAGES}/pip/util.py`]: 1,
        'web/node_modules/react/before.js': 3_600_000,
        'web/node_modules/.package-lock.json': 7_200_000,
        'web/node_modules/react/index.js': 7_200_001,
      },
    );
    expect([names.sort(), outcome]).toEqual([own, 'collected']);
  });

  test('has the work first, and is partial, if a tool has more unrecorded files than fit', async () => {
    const many = Object.fromEntries(Array.from({ length: 150 }, (_, at) => [`${PACKAGES}/${at}`, '']));
    const { names, outcome } = await collect({ ...VENV, ...many, 'work.py': '' });
    expect([names[0], outcome]).toEqual(['work.py', 'partial']);
  });

  test('is partial if anything else is left out, even if that is all that it has', async () => {
    expect(await collect({ ...VENV, 'bin/mine': LINK })).toEqual({ names: [], outcome: 'partial' });
  });
});
