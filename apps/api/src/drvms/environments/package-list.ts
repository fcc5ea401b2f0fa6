/** Reads what a person asks for: a list of packages, or an `environment.yml` from any operating system. It does no I/O. */
import {
  DrvsError,
  type KernelName,
  type Localizable,
  MAX_ENVIRONMENT_PACKAGES,
  msg,
  PackageSpec,
  packageName,
} from '@drvs/contracts';
import { isMap, isScalar, isSeq, LineCounter, parseDocument } from 'yaml';

export interface RequestedPackage {
  spec: string;
  /** Of the file; null in a list. */
  line: number | null;
}

export interface PackageList {
  packages: RequestedPackage[];
  notices: Localizable[];
}

const MAX_LINES_NAMED = 12;
const MAX_QUOTED_LENGTH = 80;
/** Exports from Windows and macOS list these, and Linux has no use for them. */
const OTHER_SYSTEMS =
  /^(vc|vc\d+_runtime|vcomp\d+|vs\d+_runtime|ucrt|icc_rt|libwinpthread|pthreads-win32|(msys2|m2w64|m2)-.+|pywin32(-ctypes|-on-windows)?|pywinpty|winpty|win_inet_pton|wincertstore|win32_setctime|pyreadline3?|comtypes|(console|powershell)_shortcut|khronos-opencl-icd-loader|appnope|appscript|applaunchservices|python\.app|pyobjc-.+|libcxx(abi|-devel)?|libgfortran|(cctools|ld64|sigtool|tapi)|.+_(osx|win)-(64|arm64))$/;
/** Kernels come with their language. */
const KERNEL_PACKAGES: Record<KernelName, readonly string[]> = {
  python3: ['python', 'pip', 'ipykernel'],
  ir: ['r-base', 'r-irkernel'],
};

export const linesOf = (lines: readonly (number | null)[]): string => {
  const known = lines.filter((line) => line !== null);
  return known.slice(0, MAX_LINES_NAMED).join(', ') + (known.length > MAX_LINES_NAMED ? ', …' : '');
};

export const kernelsOf = (specs: readonly string[]): KernelName[] =>
  specs.some((spec) => packageName(spec).startsWith('r-')) ? ['python3', 'ir'] : ['python3'];

/** With what the kernels need. */
export function withKernels(specs: readonly string[]): string[] {
  const names = new Set(specs.map(packageName));
  const needed = kernelsOf(specs).flatMap((kernel) => KERNEL_PACKAGES[kernel]);
  return [...specs, ...needed.filter((name) => !names.has(name))];
}

/** Each text may hold several packages, separated by spaces, commas or lines. */
export function readPackages(texts: readonly string[]): PackageList {
  const words = texts
    .flatMap((text) => text.split(/[\r\n]+/))
    .map((line) => line.replace(/(^|\s)#.*/, '').replace(/^\s*- /, ''))
    // A space or a comma beside an operator belongs to the version: `numpy >= 2, <3`.
    .map((line) => line.replace(/\s+/g, ' ').replace(/ ?([=<>!~|]+) ?/g, '$1'))
    .flatMap((line) => line.split(/[ ;]|,(?![=<>!~])/))
    .filter((word) => word !== '');
  return listOf(
    words.map((text) => ({ text, line: null })),
    [],
    'packages',
  );
}

export async function readEnvironmentFile(text: string): Promise<PackageList> {
  const lineCounter = new LineCounter();
  const document = parseDocument(text, { lineCounter, schema: 'failsafe', prettyErrors: false });
  const lineAt = (offset = 0): number => lineCounter.linePos(offset).line;
  const [error] = document.errors;
  if (error) {
    throw invalid(msg`line ${lineAt(error.pos[0])} is not valid YAML: ${error.message}`, 'file', FILE_HINT);
  }
  const entriesOf = (node: unknown): { text: string | null; line: number; node: unknown }[] =>
    (isSeq(node) ? node.items : []).map((item) => ({
      text: isScalar(item) ? String(item.value) : null,
      line: lineAt((item as { range?: number[] }).range?.[0]),
      node: item,
    }));
  const section = (name: string): unknown =>
    isMap(document.contents) ? document.get(name, true) : undefined;
  if (!isSeq(section('dependencies')))
    throw invalid('the file has no list `dependencies`', 'file', FILE_HINT);

  const notices = channelNotices(entriesOf(section('channels')));
  if (section('variables') !== undefined) notices.push('the section `variables` is not used');
  const dependencies = entriesOf(section('dependencies'));
  const ofPip = dependencies.flatMap(({ node }) => (isMap(node) ? entriesOf(node.get('pip', true)) : []));
  if (ofPip.length > 0) {
    throw invalid(
      msg`these lines name packages of pip, and only conda-forge is used: ${linesOf(ofPip.map(({ line }) => line))}`,
      'file',
      'List them under `dependencies` by their names in conda-forge, or remove them. Each person can still run `pip install`.',
    );
  }
  const packages = dependencies.filter(({ node }) => !(isMap(node) && node.has('pip')));
  return listOf(
    packages.map(({ text, line }) => ({ text: text ?? '…', line })),
    notices,
    'file',
  );
}

const FILE_HINT = 'Use a file as `conda env export --from-history` writes it.';

const invalid = (message: Localizable, field: string, hint: Localizable): DrvsError =>
  new DrvsError('InvalidInput', message, { field, hint });

const isCondaForge = (channel: string): boolean =>
  /(^|\/)conda-forge(\/(linux-64|noarch))?\/?$/.test(channel);
/** Conda's own default, which most exports name without anybody having chosen it. */
const isDefaults = (channel: string): boolean => /^defaults$|\/pkgs\/(main|r|msys2)\/?$/.test(channel);

const otherChannel = (channel: string, line: number | null, field: string): DrvsError =>
  invalid(
    onLine(line, msg`the channel ${channel.slice(0, MAX_QUOTED_LENGTH)} cannot be used`),
    field,
    'Packages come from conda-forge only. Remove the channel; for software that conda-forge lacks, use an image.',
  );

const onLine = (line: number | null, text: Localizable): Localizable =>
  line === null ? text : msg`line ${line}: ${text}`;

function channelNotices(channels: readonly { text: string | null; line: number }[]): Localizable[] {
  const others = channels.filter(({ text }) => text !== 'nodefaults' && !isCondaForge(text ?? ''));
  const refused = others.find(({ text }) => !isDefaults(text ?? ''));
  if (refused) throw otherChannel(refused.text ?? '…', refused.line, 'file');
  if (others.length === 0) return [];
  return [msg`conda-forge replaces the channel defaults (lines: ${linesOf(others.map(({ line }) => line))})`];
}

function listOf(
  entries: readonly { text: string; line: number | null }[],
  notices: Localizable[],
  field: string,
): PackageList {
  if (entries.length > MAX_ENVIRONMENT_PACKAGES)
    throw invalid(
      msg`an environment has at most ${MAX_ENVIRONMENT_PACKAGES} packages`,
      field,
      'Remove some packages.',
    );
  const all = entries.map(({ text, line }) => ({ ...specOf(text, line, field), line }));
  const foreign = all.filter(({ spec, line }) => line !== null && OTHER_SYSTEMS.test(packageName(spec)));
  const kept = all.filter((each) => !foreign.includes(each));
  if (kept.length === 0) throw invalid('no package is named', field, 'For instance: pandas matplotlib R');
  if (foreign.length > 0)
    notices.push(
      msg`packages for Windows or macOS are left out (lines: ${linesOf(foreign.map(({ line }) => line))})`,
    );
  if (kept.some(({ hadBuild }) => hadBuild))
    notices.push('versions are kept, and build strings are dropped: each belongs to one system and channel');
  const bySpec = new Map(kept.map(({ spec, line }) => [spec, { spec, line }]));
  return { packages: [...bySpec.values()], notices };
}

function specOf(text: string, line: number | null, field: string): { spec: string; hadBuild: boolean } {
  const at = text.lastIndexOf('::');
  const channel = text.slice(0, Math.max(0, at)).trim();
  if (at >= 0 && !isCondaForge(channel) && !isDefaults(channel)) throw otherChannel(channel, line, field);
  const written = text
    .slice(at < 0 ? 0 : at + 2)
    .trim()
    .replace(/\s+/g, ' ')
    .replace(/ ?([=<>!~|,]+) ?/g, '$1')
    // `numpy 2.1 py_0` is conda's other way to write `numpy=2.1=py_0`.
    .replaceAll(' ', '=');
  const name = packageName(written).toLowerCase();
  const [, version = written.slice(name.length), build] =
    /^(==?[^=<>!~,|]+)=([\w.*+]+)$/.exec(written.slice(name.length)) ?? [];
  const spec = (name === 'r' ? 'r-base' : name) + version;
  if (PackageSpec.safeParse(spec).success && /^$|^([=<>!~]=?|==)[\d*]/.test(version))
    return { spec, hadBuild: build !== undefined };
  throw invalid(
    onLine(line, msg`"${text.slice(0, MAX_QUOTED_LENGTH).toWellFormed()}" is not a package`),
    field,
    'Write its name in conda-forge, and optionally a version: pandas, numpy=2.1 or scipy>=1.13.',
  );
}
