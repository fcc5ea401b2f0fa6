/** Reads an `environment.yml`, a `requirements.txt`, or the output of `conda list` with `--export` or `--explicit`. It does no I/O. */
import { msg } from '@drvs/contracts';
import { isMap, isScalar, isSeq, LineCounter, parseDocument } from 'yaml';
import { adapted, isDefaults } from './exported-entries.js';
import { condaEntry, type Entry, pipEntry, variableEntry } from './package-entry.js';
import { invalid, listOf, type PackageList, type ReadEntry, type Sources } from './package-list.js';
import { HASH_OPTION } from './requested.js';

const FILE_HINT = msg`Use a file as \`conda env export --from-history\` writes it, or a requirements.txt.`;
/** No requirement begins with a key or a list's dash. */
const LOOKS_LIKE_YAML = /^([ \t{]*["']?\w+["']? ?:(\s|$)|[ \t]*- )/m;
const CONDA_EXPORT = /^(# \$ conda create |[\w.-]+=\d[^=\s]*=\w)/m;
const EXPLICIT = /^[ \t]*@EXPLICIT[ \t]*$/m;
/** Its channel, system, name, version, build and hash. */
const PACKAGE_URL =
  /^(https?:\S+)\/([\w-]+)\/([^/]+)-([^/-]+)-([^/-]+)\.(?:conda|tar\.bz2)(?:#(?:sha256:)?([0-9a-f]{32}|[0-9a-f]{64}))?$/;
const SECTIONS = ['name', 'prefix', 'channels', 'dependencies', 'variables', 'pip'];

export function readEnvironmentFile(written: string, sources: Sources = {}): PackageList {
  return listOf(entriesOf(written.replace(/\r\n?/g, '\n')), sources, 'file');
}

function entriesOf(file: string): ReadEntry[] {
  // conda-lock writes the packages of pip as comments.
  if (EXPLICIT.test(file))
    return entriesOfLines(file.replace(/^# pip (?=\S+ (@|===?) )/gm, 'pip::'), explicitEntry);
  if (LOOKS_LIKE_YAML.test(file)) return entriesOfYaml(file);
  return adapted(entriesOfLines(file, CONDA_EXPORT.test(file) ? condaEntry : pipEntry), null);
}

function explicitEntry(text: string): Entry {
  if (EXPLICIT.test(text)) return {};
  const url =
    text.length < 1_000 ? PACKAGE_URL.exec(text.replaceAll('%21', '!').replaceAll('%2B', '+')) : null;
  if (url === null) return condaEntry(text);
  const [, channel, system, name, version, build, hash] = url;
  if (isDefaults(channel!) || !/^(noarch$|linux-)/.test(system!)) return { problem: 'foreignFile' };
  const check = hash ? `${HASH_OPTION}${hash.length === 32 ? 'md5' : 'sha256'}:${hash}` : '';
  return { ...condaEntry(`${name}=${version}=${build}${check}`), channel };
}

function entriesOfLines(file: string, entryOf: (text: string) => Entry): ReadEntry[] {
  const entries: ReadEntry[] = [];
  let pending: { text: string; line: number } | undefined;
  for (const [index, written] of [...file.split('\n'), ''].entries()) {
    const own = written.replace(/(^|\s)#.*/, '').trim();
    const { text: before, line } = pending ?? { text: '', line: index + 1 };
    const text = `${before} ${own.replace(/\\$/, '')}`.trim();
    pending = own.endsWith('\\') ? { text, line } : undefined;
    if (!pending && text !== '') entries.push({ text, line, ...entryOf(text) });
  }
  return entries;
}

function entriesOfYaml(file: string): ReadEntry[] {
  const lineCounter = new LineCounter();
  const document = parseDocument(file, { lineCounter, schema: 'failsafe', prettyErrors: false });
  const lineAt = (offset = 0): number => lineCounter.linePos(offset).line;
  const [error] = document.errors;
  if (error)
    throw invalid(msg`line ${lineAt(error.pos[0])} is not valid YAML: ${error.message}`, 'file', FILE_HINT);
  const section = (name: string): unknown =>
    isMap(document.contents) ? document.get(name, true) : undefined;
  if (!isSeq(section('dependencies')))
    throw invalid('the file has no list `dependencies`', 'file', FILE_HINT);

  const itemsOf = (node: unknown): unknown[] => (isSeq(node) ? node.items : node ? [node] : []);
  const placeOf = (node: unknown): ReadEntry => {
    const [start, end] = (node as { range?: number[] } | null)?.range ?? [0, 0];
    return { text: file.slice(start, end), line: lineAt(start) };
  };
  const read = (node: unknown, entryOf: (text: string) => Entry): ReadEntry[] => {
    if (!isScalar(node)) return [{ ...placeOf(node), problem: 'syntax' }];
    const text = String(node.value ?? '');
    return text === '' ? [] : [{ ...placeOf(node), text, ...entryOf(text) }];
  };
  const channels = itemsOf(section('channels')).flatMap((node) =>
    read(node, (channel) => (channel === 'nodefaults' ? {} : { channel })),
  );
  const packages = itemsOf(section('dependencies')).flatMap((node) =>
    isMap(node) && node.items.length === 1 && node.has('pip')
      ? itemsOf(node.get('pip', true)).flatMap((each) => read(each, pipEntry))
      : read(node, condaEntry),
  );
  // Conda ignores such a section beside `dependencies`, but its author wants these packages.
  const misplaced = itemsOf(section('pip')).flatMap((each) => read(each, pipEntry));
  const pairs = section('variables');
  const variables = isMap(pairs)
    ? pairs.items.map(({ key, value }): ReadEntry => {
        const isPair =
          isScalar(key) && !String(key.value).includes('=') && (value === null || isScalar(value));
        const entry = isPair && variableEntry(`${key.value}=${isScalar(value) ? (value.value ?? '') : ''}`);
        return { ...placeOf(key), ...(entry || { problem: 'variable' }) };
      })
    : itemsOf(pairs).flatMap((node) => read(node, () => ({ problem: 'variable' })));
  const unknown = (isMap(document.contents) ? document.contents.items : [])
    .filter(({ key }) => !SECTIONS.includes(String(key)))
    .map(({ key }): ReadEntry => ({ ...placeOf(key), omitted: 'section' }));
  const named = channels.flatMap(({ channel }) => channel ?? []);
  return [...channels, ...adapted([...packages, ...misplaced], named), ...variables, ...unknown];
}
