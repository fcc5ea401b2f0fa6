/** Makes the list of what a person asks for, with notices of what is left out. It does no I/O. */
import {
  DEFAULT_CHANNEL,
  DrvsError,
  isOfPip,
  joinMessages,
  type KernelName,
  type Localizable,
  MAX_ENVIRONMENT_PACKAGES,
  msg,
  PIP_PREFIX,
  packageName,
} from '@drvs/contracts';
import { condaEntry, type Entry, type Omission, type Problem } from './package-entry.js';

export interface RequestedPackage {
  spec: string;
  /** Of the file; null in a list. */
  line: number | null;
}

export interface PackageList {
  packages: RequestedPackage[];
  /** All that may be used, in falling order of priority. */
  channels: string[];
  /** Channels that were asked for, and that the site does not allow. */
  leftOutChannels: string[];
  notices: Localizable[];
}

/** What the site allows besides conda-forge and its index of pip. */
export interface Sources {
  channels?: readonly string[];
  hosts?: readonly string[];
}

export interface ReadEntry extends Entry {
  text: string;
  line: number | null;
}

const MAX_LINES_IN_NOTICE = 12;
const MAX_TEXTS_NAMED = 5;
const MAX_QUOTED_LENGTH = 80;
/** Kernels come with their language. */
const KERNEL_PACKAGES: Record<KernelName, readonly string[]> = {
  python3: ['python', 'pip', 'ipykernel'],
  ir: ['r-base', 'r-irkernel'],
};

const OMISSIONS: Record<Omission, Localizable> = {
  system: msg`packages for Windows or macOS are left out`,
  build: msg`exact build strings are dropped, since each belongs to one system; versions, and variants such as MPI or CUDA, are kept`,
  version: msg`the versions of Python's own libraries are dropped, since they are not those of conda-forge`,
  option: msg`options of pip are not used`,
  hash: msg`hashes are not checked`,
};

const PROBLEMS: Record<Problem, { cause(texts: string): Localizable; remedy: Localizable }> = {
  syntax: {
    cause: (texts) => msg`${texts} is not a package`,
    remedy: msg`Write a name, and optionally a version: pandas, scipy>=1.13 or numpy==2.1.`,
  },
  path: {
    cause: (texts) => msg`${texts} names a local path`,
    remedy: msg`Name the package instead; \`pip list --format=freeze\` writes no paths.`,
  },
  url: {
    cause: (texts) => msg`${texts} names a URL that cannot be used`,
    remedy: msg`Only pip takes URLs, which begin with https or git+https, and have no password.`,
  },
  index: {
    cause: (texts) => msg`${texts} names another index`,
    remedy: msg`Remove the index: packages of pip come from the site's.`,
  },
  file: {
    cause: (texts) => msg`${texts} names another file`,
    remedy: msg`Put the lines of that file in its place.`,
  },
};

/** Adds the lines of a file to a message. */
export function withLines(
  text: Localizable,
  entries: readonly { line: number | null }[],
  max = Number.POSITIVE_INFINITY,
): Localizable {
  const lines = [...new Set(entries.flatMap(({ line }) => line ?? []))].sort((a, b) => a - b);
  if (lines.length === 0) return text;
  return msg`${text} (lines: ${lines.slice(0, max).join(', ') + (lines.length > max ? ', …' : '')})`;
}

const condaNames = (specs: readonly string[]): string[] =>
  specs.filter((spec) => !isOfPip(spec)).map(packageName);

export const kernelsOf = (specs: readonly string[]): KernelName[] =>
  condaNames(specs).some((name) => name.startsWith('r-')) ? ['python3', 'ir'] : ['python3'];

/** With what the kernels need. */
export function withKernels(specs: readonly string[]): string[] {
  const names = new Set(condaNames(specs));
  const needed = kernelsOf(specs).flatMap((kernel) => KERNEL_PACKAGES[kernel]);
  return [...specs, ...needed.filter((name) => !names.has(name))];
}

/** Each text may hold several packages, separated by spaces, commas or lines. */
export function readPackages(texts: readonly string[], sources: Sources = {}): PackageList {
  const words = texts
    .flatMap((text) => text.split(/[\r\n]+/))
    .map((line) =>
      line
        .replace(/(^|\s)#.*/, '')
        .replace(/\s+/g, ' ')
        .replace(/^ ?(- )?/, ''),
    )
    .flatMap(wordsOf);
  const entries = words.map((text) => ({ text, line: null, ...condaEntry(text, false) }));
  return listOf(entries, sources, 'packages');
}

function wordsOf(line: string): string[] {
  // A marker of pip, such as `; python_version < "3.12"`, has spaces.
  if (line.startsWith(PIP_PREFIX) && /;.*["']/.test(line)) return [line];
  // A space or a comma beside an operator belongs to the version: `numpy >= 2, <3`.
  return line.replace(/ ?([=<>!~|]+) ?/g, '$1').match(/(?:\[[^[\]]*\]|,(?=[=<>!~])|[^ ;,])+/g) ?? [];
}

export const invalid = (message: Localizable, field: string, hint: Localizable): DrvsError =>
  new DrvsError('InvalidInput', message, { field, hint });

/** Conda's own default, which most exports name without anybody having chosen it. */
const isDefaults = (channel: string): boolean => /^defaults$|\/pkgs\/(main|r|msys2)\/?$/.test(channel);

/** A URL stands for the channel that its path ends in. */
function usedChannel(written: string, allowed: readonly string[]): string | undefined {
  if (isDefaults(written)) return DEFAULT_CHANNEL;
  const path = `/${written.replace(/(\/(linux-64|noarch))?\/?$/, '')}`;
  return [DEFAULT_CHANNEL, ...allowed].find((name) => path.endsWith(`/${name}`));
}

/** Without the password that a URL may have. */
const shortened = (text: string): string =>
  text
    .slice(0, 1_000)
    .replace(/\/\/[^/\s]*@/, '//')
    .slice(0, MAX_QUOTED_LENGTH)
    .toWellFormed();

const textsOf = (entries: readonly ReadEntry[]): string =>
  entries
    .slice(0, MAX_TEXTS_NAMED)
    .map(({ text }) => `"${shortened(text.trim())}"`)
    .join(', ') + (entries.length > MAX_TEXTS_NAMED ? ', …' : '');

/** @throws DrvsError InvalidInput that names every entry which must change */
export function listOf(
  entries: readonly ReadEntry[],
  { channels: allowed = [], hosts = [] }: Sources,
  field: string,
): PackageList {
  if (entries.filter(({ spec, problem }) => spec ?? problem).length > MAX_ENVIRONMENT_PACKAGES)
    throw invalid(
      msg`an environment has at most ${MAX_ENVIRONMENT_PACKAGES} packages`,
      field,
      'Remove some packages.',
    );
  requireNoProblem(entries, field);
  const named = entries.flatMap(({ channel, spec, line }) =>
    channel ? { channel, spec, line, used: usedChannel(channel, allowed) } : [],
  );
  // The channel of one package gets no priority for the others.
  const ranked = named.filter(({ spec }) => spec === undefined);
  const bySpec = new Map<string, RequestedPackage>();
  const isForeign = ({ host }: Entry): boolean => host !== undefined && !hosts.includes(host);
  const foreign = entries.filter(isForeign);
  const leftOutUrls = msg`packages at URLs are left out, since the setting environments.sourceHosts lacks their hosts: ${textsOf(foreign)}`;
  for (const entry of entries) {
    const { spec: plain, channel, line } = entry;
    if (plain === undefined || isForeign(entry)) continue;
    const used = channel && usedChannel(channel, allowed);
    const spec = used && used !== DEFAULT_CHANNEL ? `${used}::${plain}` : plain;
    bySpec.set(spec, { spec, line });
  }
  if (bySpec.size === 0 && foreign.length > 0)
    throw invalid(withLines(leftOutUrls, foreign), field, 'For instance: pandas matplotlib R');
  if (bySpec.size === 0) throw invalid('no package is named', field, 'For instance: pandas matplotlib R');

  const leftOut = named.filter(({ used }) => used === undefined);
  const leftOutChannels = [...new Set(leftOut.map(({ channel }) => shortened(channel)))].slice(
    0,
    MAX_LINES_IN_NOTICE,
  );
  const notices: (readonly [Localizable, readonly { line: number | null }[]])[] = [
    [msg`conda-forge replaces the channel defaults`, named.filter(({ channel }) => isDefaults(channel))],
    [msg`channels that the site does not allow are left out: ${leftOutChannels.join(', ')}`, leftOut],
    [leftOutUrls, foreign],
    ...Object.entries(OMISSIONS).map(
      ([kind, text]) => [text, entries.filter(({ omitted }) => omitted === kind)] as const,
    ),
  ];
  return {
    packages: [...bySpec.values()],
    channels: [...new Set([...ranked.flatMap(({ used }) => used ?? []), DEFAULT_CHANNEL, ...allowed])],
    leftOutChannels,
    notices: notices.flatMap(([text, of]) => (of.length > 0 ? withLines(text, of, MAX_LINES_IN_NOTICE) : [])),
  };
}

function requireNoProblem(entries: readonly ReadEntry[], field: string): void {
  const groups = [...Map.groupBy(entries, ({ problem }) => problem)].flatMap(([problem, group]) =>
    problem ? { ...PROBLEMS[problem], group } : [],
  );
  if (groups.length === 0) return;
  const causes = groups.map(({ cause, group }) => withLines(cause(textsOf(group)), group));
  const remedies = groups.map(({ remedy }) => remedy);
  throw invalid(joinMessages(causes, '; '), field, joinMessages(remedies, ' '));
}
