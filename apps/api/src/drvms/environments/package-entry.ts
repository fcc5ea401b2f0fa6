/** Reads one entry of a list or a file: a match specification of conda, or a requirement of pip. */
import { PackageSpec, PIP_BUILD, PIP_PREFIX, packageName, pipName } from '@drvs/contracts';

/** Why an entry must change. */
export type Problem = 'syntax' | 'path' | 'index' | 'url' | 'file';
/** What is left out of an entry that is accepted. */
export type Omission = 'system' | 'build' | 'version' | 'option' | 'hash';

export interface Entry {
  /** Without its channel. Absent if the entry names no package that is installed. */
  spec?: string;
  channel?: string;
  /** Of a package of pip that is given by its URL. */
  host?: string;
  omitted?: Omission;
  problem?: Problem;
}

const MAX_LENGTH = 1_000;
/** Exports from Windows and macOS list these, and Linux has no use for them. */
const CONDA_OF_OTHER_SYSTEMS =
  /^(vc|vc\d+_runtime|vcomp\d+|vs\d+_runtime|ucrt|icc_rt|libwinpthread|pthreads-win32|(msys2|m2w64|m2)-.+|pywin32(-ctypes|-on-windows)?|pywinpty|winpty|win_inet_pton|wincertstore|win32_setctime|pyreadline3?|comtypes|(console|powershell)_shortcut|khronos-opencl-icd-loader|appnope|appscript|applaunchservices|python\.app|pyobjc-.+|libcxx(abi|-devel)?|libgfortran|(cctools|ld64|sigtool|tapi)|.+_(osx|win)-(64|arm64))$/;
const PIP_OF_OTHER_SYSTEMS =
  /^(pywin32|pypiwin32|pywinpty|windows-curses|wincertstore|pyreadline3?|twisted-iocpsupport|tensorflow-(intel|metal)|appscript|applaunchservices|pyobjc(-.+)?)$/;
/** What Python itself needs. Exports pin these, and the channel `defaults` has other releases of them than conda-forge. */
const RUNTIME =
  /^(_\w+_mutex|ca-certificates|tzdata|ld_impl_.+|lib(gcc|stdcxx)(-ng)?|lib(gomp|ffi|uuid|nsl|xcb|zlib|expat|mpdec)|xorg-.+|pthread-stubs|bzip2|expat|ncurses|openssl|readline|sqlite|tk|xz|zlib)$/;
const VARIANT = /mpi_(openmpi|mpich|mvapich)|nompi|cuda|(?<![a-z])cpu/;
/** Other packages name a BLAS only in the builds of the channel `defaults`. */
const BLAS_PACKAGE = /^lib(c?blas|lapacke?)$/;
const BLAS_VARIANT = /mkl|openblas|blis|netlib/;

/** An environment cannot be edited, so `-e` makes no difference. */
const SOURCE = /^(?:(?:-e|--editable)[ =])?(?:([\w.-]+) ?@ ?)?([a-z+]+:\/\/([^/ ]+)\/\S*)$/;

const PIP_OPTIONS: readonly [RegExp, Entry][] = [
  [/^(-[if]|--(index-url|extra-index-url|find-links|no-index))/, { problem: 'index' }],
  [/^(-[rc]|--(requirement|constraint))/, { problem: 'file' }],
  [/^(-e|--editable).*:\/\/[^/]/, { problem: 'url' }],
  [/^(-e|--editable)/, { problem: 'path' }],
  [
    /^(-U|--(pre|upgrade|prefer-binary|no-cache-dir|require-hashes|no-build-isolation)|--(no-binary|only-binary|trusted-host|use-feature)[ =]\S+)$/,
    { omitted: 'option' },
  ],
];

const withoutSpaces = (text: string): string => text.replace(/\s+/g, ' ').replace(/ ?([=<>!~|,]+) ?/g, '$1');

/** @param isExported it is a line of a file, which may come from another operating system */
export function condaEntry(text: string, isExported: boolean): Entry {
  if (text.length > MAX_LENGTH) return { problem: 'syntax' };
  if (text.startsWith(PIP_PREFIX)) return pipEntry(text.slice(PIP_PREFIX.length), isExported);
  const at = text.lastIndexOf('::');
  const written = withoutSpaces(text.slice(at < 0 ? 0 : at + 2).trim());
  const place = placeIn(written);
  if (place) return { problem: place };
  const parts = partsOf(written);
  if (parts === undefined) return { problem: 'syntax' };
  const { name, version, build } = parts;
  if (build === PIP_BUILD) return pipEntry(`${name}==${version.replace(/^=+/, '')}`, isExported);
  if (isExported && CONDA_OF_OTHER_SYSTEMS.test(name)) return { omitted: 'system' };
  const variant = build === undefined || build.includes('*') ? build : variantOf(name, build);
  const spec = (name === 'r' ? 'r-base' : name) + (variant ? `${version || '=*'}=${variant}` : version);
  if (
    !PackageSpec.safeParse(spec).success ||
    !/^$|^([=<>!~]=?|==)[\d*][\w.*+!]*((,[=<>!~]{1,2}|\|[=<>!~]{0,2})\d[\w.*+!]*)*$/.test(version)
  )
    return { problem: 'syntax' };
  const channel = at < 0 ? parts.channel : text.slice(0, at).trim();
  return { spec, channel, omitted: variant === build ? undefined : 'build' };
}

/** For an entry of a file that was not made with conda-forge. */
export function withoutRuntimePin<T extends Entry>(entry: T): T {
  const name = packageName(entry.spec ?? '');
  return RUNTIME.test(name) && entry.spec!.startsWith(`${name}=`)
    ? { ...entry, spec: name, omitted: 'version' }
    : entry;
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

/** An exact build belongs to one system and channel, but its variant holds for all. */
function variantOf(name: string, build: string): string | undefined {
  const word = (BLAS_PACKAGE.test(name) ? BLAS_VARIANT : VARIANT).exec(build)?.[0];
  return word && `*${word}*`;
}

function placeIn(text: string): Problem | undefined {
  if (/^(git|hg|svn|bzr)[+@]|(?<!file):\/\//.test(text)) return 'url';
  return /[/\\]|^[.~]|\.(whl|zip|conda|tar\.(gz|bz2))$/.test(text) ? 'path' : undefined;
}

/** @param line of a requirements file, with its continuation lines */
export function pipEntry(line: string, isExported: boolean): Entry {
  const plain = line
    .replace(/(^|\s)#.*/, '')
    .replace(/\s+/g, ' ')
    .trim();
  const text = plain.replace(/ --hash[ =]\S+/g, '');
  if (text === '') return {};
  if (text.length > MAX_LENGTH) return { problem: 'syntax' };
  const [, named, url, host] = SOURCE.exec(text) ?? [];
  if (url) {
    const spec = `${PIP_PREFIX}${named ? `${pipName(named)}@` : ''}${url.replace(/^git\+git:/, 'git+https:')}`;
    return PackageSpec.safeParse(spec).success ? { spec, host } : { problem: 'url' };
  }
  const option = /(?:^| )(-.*)/.exec(text)?.[1];
  if (option) {
    const known = PIP_OPTIONS.find(([pattern]) => pattern.test(option))?.[1];
    return known && (known.problem || option === text) ? known : { problem: 'syntax' };
  }
  const [written = '', marker] = text.split(/ ?; ?(.*)/);
  const place = placeIn(written);
  if (place) return { problem: place };
  const requirement = withoutSpaces(written.replace(/[()]/g, ' ').trim())
    .replace(/ ?([[\]]) ?/g, '$1')
    .replace(/^[\w.-]+/, pipName);
  const name = packageName(requirement);
  // pip cannot install Python, so such a line chooses the environment's.
  if (name === 'python' && !marker) return condaEntry(requirement.replace('==', '='), false);
  if (isExported && !marker && PIP_OF_OTHER_SYSTEMS.test(name)) return { omitted: 'system' };
  const spec = PIP_PREFIX + requirement + (marker ? `; ${marker}` : '');
  const versions = requirement.replace(/^[^=<>!~]*/, '').split(',');
  if (
    !PackageSpec.safeParse(spec).success ||
    !versions.every((each) => /^$|^([<>]=?|[!~]=|===?)v?\d/.test(each))
  )
    return { problem: 'syntax' };
  // Every marker compares with a quoted text.
  if (marker && !/["']/.test(marker)) return { problem: 'syntax' };
  return { spec, omitted: text === plain ? undefined : 'hash' };
}
