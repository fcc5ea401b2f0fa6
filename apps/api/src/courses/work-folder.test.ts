import { DrvsError } from '@drvs/contracts';
import { describe, expect, test } from '@jest/globals';
import { WorkFolder } from './work-folder.js';

const LINK = Symbol('link');
const TAG = 'Signature: 8a477f597d28d172789f06886806bc55\n';

/** Serves the file calls of a DRVM, with pages of `pageSize` entries. */
function callOn(root, files, pageSize) {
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
    modifiedMs: 0,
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

const VENV = {
  'pyvenv.cfg': '',
  lib64: LINK,
  'bin/python3': LINK,
  'bin/activate': '',
  'bin/pip': 'pip',
  'share/man/pip.1': '',
  'lib/python3.12/site-packages/pip/main.py': '',
  'lib/python3.12/site-packages/pip-24.dist-info/RECORD':
    '../../../bin/pip,sha256=x,3\r\n../../../share/man/pip.1,,\r\n../../../bin/run.sh,sha256=x,99\r\n',
};
const CONDA = {
  'conda-meta/history': '',
  'conda-meta/broken.json': '{',
  'conda-meta/python.json': JSON.stringify({ files: ['bin/python', 'lib/libz.so', 'lib/python3.12/os.py'] }),
  'bin/python': LINK,
  'lib/libz.so': '',
  'lib/python3.12/os.py': '',
};
const CACHES = {
  '__pycache__/a.cpython-312.pyc': '',
  '.ipynb_checkpoints/a-checkpoint.ipynb': '',
  'web/node_modules/.package-lock.json': '',
  'web/node_modules/react/index.js': '',
  'target/CACHEDIR.TAG': TAG,
  'target/debug/a': '',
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
  async function collect(files, root = '/home/tp') {
    const folder = new WorkFolder(root, new Set(), 100);
    const entries = await Array.fromAsync(folder.entries(callOn(root, files, pageSize)));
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
    expect((await collect({ '.cache/pip/a': '', 'tp/.cache/a': '' }, '/home')).names).toEqual([
      'tp/.cache/a',
    ]);
  });

  test('is partial if anything else is left out, even if that is all that it has', async () => {
    expect(await collect({ ...VENV, 'bin/mine': LINK })).toEqual({ names: [], outcome: 'partial' });
  });
});
