/** Reads one entry of a list or a file: a match specification of conda, a requirement or an option of pip, or a variable. */
import { PIP_BUILD, PIP_PREFIX, packageName, pipName, VARIABLE_PREFIX } from '@drvs/contracts';
import { CHANNEL_PREFIX, HASH_OPTION, isRequested } from './requested.js';

/** Why an entry must change. */
export type Problem =
  'syntax' | 'path' | 'url' | 'file' | 'option' | 'hash' | 'variable' | 'foreignFile' | 'host' | 'channel';
/** What is left out of an entry that is accepted. */
export type Omission = 'system' | 'build' | 'version' | 'section';

export interface Entry {
  /** As in requested.ts, without its channel. Absent if the entry asks for nothing. */
  spec?: string;
  channel?: string;
  /** The end of `spec`, if that is a build without `*`. */
  exactBuild?: string;
  /** Of the URL of a package or an index of pip. */
  host?: string;
  omitted?: Omission;
  problem?: Problem;
}

const MAX_LENGTH = 1_000;
/** An environment cannot be edited, so `-e` makes no difference. */
const SOURCE =
  /^(?:(?:-e|--editable)[ =]?)?(?:([\w.-]+) ?(\[[^\]]*\])? ?@ ?)?([a-z+]+:\/\/([^/ ]+)\/\S*?)(?: ?; (.*)| ;(.*))?$/;
const LONG_OPTIONS: Record<string, string> = { '-i': '--index-url', '-f': '--find-links', '-U': '--upgrade' };

const withoutSpaces = (text: string): string => text.replace(/\s+/g, ' ').replace(/ ?([=<>!~|,]+) ?/g, '$1');

const checked = (entry: Entry & { spec: string }, problem: Problem): Entry =>
  isRequested(entry.spec) ? entry : { problem };

/** @param read gets the line without its comment and its hashes */
function withHashes(line: string, read: (text: string) => Entry): Entry {
  const hashes: string[] = [];
  const text = line
    .replace(/(^|\s)#.*/, '')
    .replace(/\s+/g, ' ')
    .replace(/ --hash[ =](\S+)/g, (_, hash: string) => {
      hashes.push(HASH_OPTION + hash.toLowerCase());
      return '';
    })
    .trim();
  if (text.length > MAX_LENGTH) return { problem: 'syntax' };
  const entry = read(text);
  if (hashes.length === 0 || entry.problem) return entry;
  return checked({ ...entry, spec: (entry.spec ?? '') + hashes.join('') }, 'hash');
}

/** @param text `NAME=value` */
export const variableEntry = (text: string): Entry => checked({ spec: VARIABLE_PREFIX + text }, 'variable');

export function condaEntry(text: string): Entry {
  if (text.startsWith(VARIABLE_PREFIX)) return variableEntry(text.slice(VARIABLE_PREFIX.length));
  if (text.startsWith(CHANNEL_PREFIX))
    return isRequested(text) ? { channel: text.slice(CHANNEL_PREFIX.length) } : { problem: 'syntax' };
  if (text.startsWith(PIP_PREFIX)) return pipEntry(text.slice(PIP_PREFIX.length));
  return withHashes(text, matchEntry);
}

function matchEntry(text: string): Entry {
  const at = text.lastIndexOf('::');
  const written = withoutSpaces(text.slice(at < 0 ? 0 : at + 2).trim());
  const place = placeIn(written);
  if (place) return { problem: place };
  const parts = partsOf(written);
  if (parts === undefined) return { problem: 'syntax' };
  const { name, version, build } = parts;
  if (build === PIP_BUILD) return pipEntry(`${name}==${version.replace(/^=+/, '')}`);
  const spec = (name === 'r' ? 'r-base' : name) + (build ? `${version || '=*'}=${build}` : version);
  if (!/^$|^([=<>!~]=?|==)[\d*][\w.*+!]*((,[=<>!~]{1,2}|\|[=<>!~]{0,2})\d[\w.*+!]*)*$/.test(version))
    return { problem: 'syntax' };
  const channel = at < 0 ? parts.channel : text.slice(0, at).trim();
  return checked({ spec, channel, exactBuild: build?.includes('*') ? undefined : build }, 'syntax');
}

/** Of `numpy=2.1=py_0`, `numpy 2.1 py_0` and `numpy[version="2.1",build=py_0]`. */
function partsOf(
  written: string,
): { name: string; version: string; build?: string; channel?: string } | undefined {
  const [, plain, brackets = ''] = /^([^[]*?) ?(?:\[(.*)\])?$/.exec(written) ?? [];
  if (plain === undefined) return undefined;
  const keys: Record<string, string> = {};
  const unread = brackets.replace(
    /(version|build|channel)=(?:"(.*?)"|'(.*?)'|([^,]+)),?/g,
    (_, key, ...values) => {
      keys[key] = values[0] ?? values[1] ?? values[2];
      return '';
    },
  );
  if (unread.trim() !== '') return undefined;
  const name = /^[^ =<>!~]*/.exec(plain)![0];
  const rest = plain.slice(name.length).replaceAll(' ', '=');
  const [, version = rest, build] = /^(.*?[^=<>!~,|])=([\w.*+]+)$/.exec(rest) ?? [];
  return {
    name: name.toLowerCase(),
    version: keys.version?.replace(/^(?=[\d*])/, '=') ?? version,
    build: keys.build ?? build,
    channel: keys.channel,
  };
}

function placeIn(text: string): Problem | undefined {
  if (/^(git|hg|svn|bzr)[+@]|(?<!file):\/\//.test(text)) return 'url';
  return /[/\\]|^[.~]|\.(whl|zip|conda|tar\.(gz|bz2))$/.test(text) ? 'path' : undefined;
}

/** @param line of a requirements file, with its continuation lines */
export const pipEntry = (line: string): Entry => withHashes(line, requirementEntry);

function optionEntry(text: string): Entry {
  if (/^(-[rc]|--(requirement|constraint))/.test(text)) return { problem: 'file' };
  if (/^(-e|--editable)/.test(text)) return { problem: /:\/\/[^/]/.test(text) ? 'url' : 'path' };
  // No build has a cache.
  if (text === '--no-cache-dir') return {};
  const [, written = '', value = ''] = /^(--[\w-]+|-\w)[ =]?(\S*)$/.exec(text) ?? [];
  const name = LONG_OPTIONS[written] ?? written;
  if (name === '') return { problem: 'option' };
  if (!/^--((extra-)?index-url|find-links)$/.test(name))
    return checked({ spec: PIP_PREFIX + name + (value && `=${value}`) }, 'option');
  const [, origin, host, path] = /^([a-z]+:\/\/([^/]+))(.*)/.exec(value) ?? [];
  if (origin === undefined) return { problem: 'path' };
  return checked({ spec: `${PIP_PREFIX}${name}=${origin}${path || '/'}`, host }, 'url');
}

function requirementEntry(text: string): Entry {
  if (text === '') return {};
  if (/ --?[a-z]/i.test(text)) return { problem: 'option' };
  const [, named, extras = '', url, host, ...markers] = SOURCE.exec(text) ?? [];
  if (url) {
    const project = named ? `${pipName(named)}${extras.replaceAll(' ', '')}@` : '';
    const marker = markers.join('') && `; ${markers.join('')}`;
    const source = url.replace(/^git\+git:/, 'git+https:');
    return checked({ spec: PIP_PREFIX + project + source + marker, host }, 'url');
  }
  if (text.startsWith('-')) return optionEntry(text);
  const [written = '', marker] = text.split(/ ?; ?(.*)/);
  const place = placeIn(written);
  if (place) return { problem: place };
  const requirement = withoutSpaces(written.replace(/[()]/g, ' ').trim())
    .replace(/ ?([[\]]) ?/g, '$1')
    .replace(/^[\w.-]+/, pipName);
  const name = packageName(requirement);
  // pip cannot install Python, so such a line chooses the environment's.
  if (name === 'python' && !marker) return matchEntry(requirement.replace('==', '='));
  const versions = requirement.replace(/^[^=<>!~]*/, '').split(',');
  if (!versions.every((each) => /^$|^([<>]=?|[!~]=|===?)v?\d/.test(each))) return { problem: 'syntax' };
  // Every marker compares with a quoted text.
  if (marker && !/["']/.test(marker)) return { problem: 'syntax' };
  return checked({ spec: PIP_PREFIX + requirement + (marker ? `; ${marker}` : '') }, 'syntax');
}
