/** Adapts the entries of a file that comes from another operating system, or from another channel than conda-forge. */
import { DEFAULT_CHANNEL, isOfPip, packageName } from '@drvs/contracts';
import type { Entry } from './package-entry.js';
import { isPackage, withoutHashes } from './requested.js';

/** Exports from Windows and macOS list these, and Linux has no use for them. */
const CONDA_OF_OTHER_SYSTEMS =
  /^(vc|vc\d+_runtime|vcomp\d+|vs\d+_runtime|ucrt|icc_rt|libwinpthread|pthreads-win32|(msys2|m2w64|m2)-.+|pywin32(-ctypes|-on-windows)?|pywinpty|winpty|win_inet_pton|wincertstore|win32_setctime|pyreadline3?|comtypes|(console|powershell)_shortcut|khronos-opencl-icd-loader|appnope|appscript|applaunchservices|python\.app|pyobjc-.+|(cctools|ld64|sigtool|tapi)|.+_(osx|win)-(64|arm64))$/;
/** Linux has these too, with other versions. */
const MACOS_RUNTIME = /^(libcxx(abi|-devel)?|libgfortran)$/;
const PIP_OF_OTHER_SYSTEMS =
  /^(pywin32|pypiwin32|pywinpty|windows-curses|wincertstore|pyreadline3?|twisted-iocpsupport|tensorflow-(intel|metal)|appscript|applaunchservices|pyobjc(-.+)?)$/;
/** What Python itself needs. Exports pin these, and the channel `defaults` has other releases of them than conda-forge. */
const RUNTIME =
  /^(_\w+_mutex|ca-certificates|tzdata|ld_impl_.+|lib(gcc|stdcxx)(-ng)?|lib(gomp|ffi|uuid|nsl|xcb|zlib|expat|mpdec)|xorg-.+|pthread-stubs|bzip2|expat|ncurses|openssl|readline|sqlite|tk|xz|zlib)$/;
const VARIANT = /mpi_(openmpi|mpich|mvapich)|nompi|cuda|(?<![a-z])cpu/;
/** Other packages name a BLAS only in the builds of the channel `defaults`. */
const BLAS_PACKAGE = /^lib(c?blas|lapacke?)$/;
const BLAS_VARIANT = /mkl|openblas|blis|netlib/;

/**
 * A file that a person wrote, and an export from Linux with conda-forge, keep all their versions and builds.
 * @param channels those that the file names; null if its format names none
 */
export function adapted<T extends Entry>(entries: readonly T[], channels: readonly string[] | null): T[] {
  const ofConda = entries.filter(({ spec }) => spec && isPackage(spec) && !isOfPip(spec));
  const pins = (pattern: RegExp): boolean => ofConda.some(({ spec }) => pattern.test(spec!));
  const isExport =
    pins(/^ca-certificates=/) || ofConda.filter(({ exactBuild }) => exactBuild).length > ofConda.length / 2;
  const isOfLinux = pins(/^ld_impl_linux-\w+=/);
  const hasForge = channels?.some((channel) => channel.includes(DEFAULT_CHANNEL));
  const keepsBuilds = !isExport || (isOfLinux && hasForge && !channels?.some(isOfAnaconda));
  return entries.map((entry): T => {
    if (entry.spec === undefined || !isPackage(entry.spec)) return entry;
    const spec = withoutHashes(entry.spec);
    const name = packageName(spec);
    const leftOut: T = { ...entry, spec: undefined, channel: undefined, omitted: 'system' };
    if (isOfPip(spec)) return PIP_OF_OTHER_SYSTEMS.test(name) && !/[;@]/.test(spec) ? leftOut : entry;
    if (CONDA_OF_OTHER_SYSTEMS.test(name) || (isExport && !isOfLinux && MACOS_RUNTIME.test(name)))
      return leftOut;
    if (keepsBuilds || spec !== entry.spec) return entry;
    if (hasForge === false && RUNTIME.test(name) && spec.startsWith(`${name}=`))
      return { ...entry, spec: name, omitted: 'version' };
    return entry.exactBuild
      ? { ...entry, spec: withVariant(spec, entry.exactBuild), omitted: 'build' }
      : entry;
  });
}

/** Conda's own default, which most exports name without anybody having chosen it. */
export const isDefaults = (channel: string): boolean => /^defaults$|\/pkgs\/(main|r|msys2)\/?$/.test(channel);

const isOfAnaconda = (channel: string): boolean => isDefaults(channel) || channel === 'anaconda';

/** An exact build belongs to one system and channel, but its variant holds for all. */
function withVariant(spec: string, build: string): string {
  const version = spec.slice(0, -build.length - 1);
  const word = (BLAS_PACKAGE.test(packageName(spec)) ? BLAS_VARIANT : VARIANT).exec(build)?.[0];
  return word ? `${version}=*${word}*` : version.replace(/=\*$/, '');
}
