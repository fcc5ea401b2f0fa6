/** Reads an `environment.yml`, a `requirements.txt` or the output of `conda list --export`. It does no I/O. */
import { DEFAULT_CHANNEL, msg } from '@drvs/contracts';
import { isMap, isScalar, isSeq, LineCounter, parseDocument } from 'yaml';
import { condaEntry, pipEntry, withoutRuntimePin } from './package-entry.js';
import { invalid, listOf, type PackageList, type ReadEntry, type Sources } from './package-list.js';

const FILE_HINT = 'Use a file as `conda env export --from-history` writes it, or a requirements.txt.';
/** No requirement begins with a key or a list's dash. */
const LOOKS_LIKE_YAML = /^([ \t{]*["']?\w+["']? ?:(\s|$)|[ \t]*- )/m;
const CONDA_EXPORT = /^(# \$ conda create |[\w.-]+=\d[^=\s]*=\w)/m;

export function readEnvironmentFile(written: string, sources: Sources = {}): PackageList {
  const text = written.replace(/\r\n?/g, '\n');
  if (!LOOKS_LIKE_YAML.test(text)) return listOf(entriesOfLines(text), sources, 'file');
  const { entries, hasVariables } = readYaml(text);
  const list = listOf(entries, sources, 'file');
  if (hasVariables) list.notices.push('the section `variables` is not used');
  return list;
}

function entriesOfLines(file: string): ReadEntry[] {
  const isOfConda = CONDA_EXPORT.test(file);
  const entries: ReadEntry[] = [];
  let pending: { text: string; line: number } | undefined;
  for (const [index, written] of [...file.split('\n'), ''].entries()) {
    const own = written.replace(/(^|\s)#.*/, '').trim();
    const { text: before, line } = pending ?? { text: '', line: index + 1 };
    const text = `${before} ${own.replace(/\\$/, '')}`.trim();
    pending = own.endsWith('\\') ? { text, line } : undefined;
    if (!pending && text !== '')
      entries.push({ text, line, ...(isOfConda ? condaEntry : pipEntry)(text, true) });
  }
  return entries;
}

function readYaml(file: string): { entries: ReadEntry[]; hasVariables: boolean } {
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
  const read = (node: unknown, entryOf: typeof condaEntry): ReadEntry[] => {
    const [start, end] = (node as { range?: number[] }).range ?? [];
    const line = lineAt(start);
    if (!isScalar(node)) return [{ text: file.slice(start, end), line, problem: 'syntax' }];
    const text = String(node.value ?? '');
    return text === '' ? [] : [{ text, line, ...entryOf(text, true) }];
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
  const isOfDefault = channels.some(({ channel }) => channel?.includes(DEFAULT_CHANNEL));
  return {
    entries: [...channels, ...(isOfDefault ? packages : packages.map(withoutRuntimePin)), ...misplaced],
    hasVariables: section('variables') !== undefined,
  };
}
