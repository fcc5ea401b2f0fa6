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
  VARIABLE_PREFIX,
} from '@drvs/contracts';
import { isDefaults } from './exported-entries.js';
import { condaEntry, type Entry, type Omission, type Problem } from './package-entry.js';
import { CHANNEL_PREFIX, isPackage } from './requested.js';

export interface RequestedPackage {
  /** As in requested.ts. */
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
  pipIndex?: string | null;
}

export interface ReadEntry extends Entry {
  text: string;
  line: number | null;
}

const MAX_LINES_IN_NOTICE = 12;
const MAX_TEXTS_NAMED = 5;
const MAX_QUOTED_LENGTH = 80;
const PYPI = /^https?:\/\/pypi\.(python\.)?org\/simple$/;
/** Their packages are the same software as conda-forge's of the same names. Another channel may hold changed ones. */
const PUBLIC_CHANNEL = /(^|\/)(anaconda|main|free|r|msys2|bioconda|pytorch|nvidia)\/?$/;
/** Kernels come with their language. */
const KERNEL_PACKAGES: Record<KernelName, readonly string[]> = {
  python3: ['python', 'pip', 'ipykernel'],
  ir: ['r-base', 'r-irkernel'],
};

const OMISSIONS: Record<Omission, Localizable> = {
  system: msg`packages for Windows or macOS are left out`,
  build: msg`exact build strings are dropped, since each belongs to one system; versions, and variants such as MPI or CUDA, are kept`,
  version: msg`the versions of Python's own libraries are dropped, since they are not those of conda-forge`,
  section: msg`sections that conda does not know are ignored`,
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
  option: {
    cause: (texts) => msg`${texts} has an option of pip that cannot be used there`,
    remedy: msg`Put each option on a line of its own, or remove it.`,
  },
  hash: {
    cause: (texts) => msg`${texts} has an invalid hash`,
    remedy: msg`Write --hash=sha256: and the hexadecimal digits after the package.`,
  },
  variable: {
    cause: (texts) => msg`${texts} is not a variable that an environment can set`,
    remedy: msg`Write NAME: value on one line. PATH, HOME, CONDA_PREFIX and the variables of DRVS and of bash cannot be set.`,
  },
  foreignFile: {
    cause: (texts) => msg`${texts} is a file for another system, or of the channel defaults`,
    remedy: msg`Use the output of \`conda env export --from-history\`, or a list that was made on Linux with conda-forge.`,
  },
  host: {
    cause: (texts) => msg`${texts} names a host that the site does not allow`,
    remedy: msg`Remove it, or ask a supra-administrator to add the host to the setting environments.sourceHosts.`,
  },
  channel: {
    cause: (texts) => msg`${texts} names a channel that the site does not allow`,
    remedy: msg`Remove the channel, or ask a supra-administrator to add it to the setting environments.channels.`,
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
  const words = texts.flatMap((text) => text.split(/[\r\n]+/)).flatMap(wordsOf);
  const entries = words.map((text) => ({ text, line: null, ...condaEntry(text) }));
  return listOf(entries, sources, 'packages');
}

function wordsOf(written: string): string[] {
  if (written.trimStart().startsWith(VARIABLE_PREFIX)) return [written.trimStart()];
  const line = written
    .replace(/(^|\s)#.*/, '')
    .replace(/\s+/g, ' ')
    .replace(/^ ?(- )?/, '');
  // Hashes, options and markers of pip, such as `; python_version < "3.12"`, have spaces or commas.
  if (line.includes(' --hash') || (line.startsWith(PIP_PREFIX) && /^pip::-|;[^;]*["']/.test(line)))
    return [line];
  // A space or a comma beside an operator belongs to the version: `numpy >= 2, <3`.
  return line.replace(/ ?([=<>!~|]+) ?/g, '$1').match(/(?:\[[^[\]]*\]|,(?=[=<>!~])|[^ ;,])+/g) ?? [];
}

export const invalid = (message: Localizable, field: string, hint: Localizable): DrvsError =>
  new DrvsError('InvalidInput', message, { field, hint });

/** A URL stands for the channel that its path ends in. */
function usedChannel(written: string, allowed: readonly string[]): string | undefined {
  if (isDefaults(written)) return DEFAULT_CHANNEL;
  const path = `/${written.replace(/(\/(linux-64|noarch))?\/?$/, '')}`;
  return [DEFAULT_CHANNEL, ...allowed].find((name) => path.endsWith(`/${name}`));
}

/** Without the password or conda's token that a URL may have. */
const shortened = (text: string): string =>
  text
    .slice(0, 1_000)
    .replace(/\/\/[^/\s]*@/, '//')
    .replace(/\/t\/[^/\s]+/, '')
    .slice(0, MAX_QUOTED_LENGTH)
    .toWellFormed();

const textsOf = (entries: readonly ReadEntry[]): string =>
  entries
    .slice(0, MAX_TEXTS_NAMED)
    .map(({ text }) => `"${shortened(text.trim())}"`)
    .join(', ') + (entries.length > MAX_TEXTS_NAMED ? ', …' : '');

/** The site's index stands for PyPI. An option that names only that index changes nothing. */
function withoutSiteIndex(entries: readonly ReadEntry[], { pipIndex }: Sources): ReadEntry[] {
  const urlOf = (option: string, { spec }: Entry): string | undefined =>
    spec?.split(`${PIP_PREFIX}--${option}=`)[1]?.replace(/\/$/, '');
  const isOfSite = (url?: string): boolean =>
    !!url && (PYPI.test(url) || url === pipIndex?.replace(/\/$/, ''));
  const others = entries.filter((entry) => !isOfSite(urlOf('index-url', entry)));
  if (others.some((entry) => urlOf('index-url', entry))) return others;
  return others.filter((entry) => !isOfSite(urlOf('extra-index-url', entry)));
}

/** A channel may be left out only if conda-forge then supplies the same software, or none. */
function withRefusedSources(
  entries: readonly ReadEntry[],
  { channels = [], hosts = [] }: Sources,
): ReadEntry[] {
  const forge = entries.findIndex(({ spec, channel }) => !spec && channel?.includes(DEFAULT_CHANNEL));
  return entries.map((entry, position): ReadEntry => {
    const { spec, channel, host, problem } = entry;
    if (host !== undefined && !hosts.includes(host)) return { ...entry, problem: 'host' };
    if (problem || !channel || usedChannel(channel, channels)) return entry;
    const isDispensable = !spec && (PUBLIC_CHANNEL.test(channel) || (forge >= 0 && forge < position));
    return isDispensable ? entry : { ...entry, problem: 'channel' };
  });
}

/** @throws DrvsError InvalidInput that names every entry which must change */
export function listOf(written: readonly ReadEntry[], sources: Sources, field: string): PackageList {
  const { channels: allowed = [] } = sources;
  const entries = withRefusedSources(withoutSiteIndex(written, sources), sources);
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
  const ranked = named.flatMap(({ spec, used, line }) => (spec === undefined && used ? { used, line } : []));
  // The list records their order, so that an edit of it keeps that.
  const recorded = ranked.some(({ used }) => used !== DEFAULT_CHANNEL) ? ranked : [];
  const bySpec = new Map<string, RequestedPackage>(
    recorded.map(({ used, line }) => [CHANNEL_PREFIX + used, { spec: CHANNEL_PREFIX + used, line }]),
  );
  for (const { spec: plain, channel, line } of entries) {
    if (plain === undefined) continue;
    const used = channel && usedChannel(channel, allowed);
    const spec = used && used !== DEFAULT_CHANNEL ? `${used}::${plain}` : plain;
    bySpec.set(spec, { spec, line });
  }
  if (![...bySpec.keys()].some(isPackage))
    throw invalid('no package is named', field, 'For instance: pandas matplotlib R');

  const leftOut = named.filter(({ used }) => used === undefined);
  const leftOutChannels = [...new Set(leftOut.map(({ channel }) => shortened(channel)))].slice(
    0,
    MAX_LINES_IN_NOTICE,
  );
  const notices: (readonly [Localizable, readonly { line: number | null }[]])[] = [
    [msg`conda-forge replaces the channel defaults`, named.filter(({ channel }) => isDefaults(channel))],
    [msg`channels that the site does not allow are left out: ${leftOutChannels.join(', ')}`, leftOut],
    ...Object.entries(OMISSIONS).map(
      ([kind, text]) => [text, entries.filter(({ omitted }) => omitted === kind)] as const,
    ),
  ];
  return {
    packages: [...bySpec.values()],
    channels: [...new Set([...ranked.map(({ used }) => used), DEFAULT_CHANNEL, ...allowed])],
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
