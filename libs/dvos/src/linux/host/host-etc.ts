/** The parts of the host's /etc that the programs in its /usr need, and that hold no secret. */

import {
  lstatSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  statSync,
  symlinkSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { setImmediate as yieldToEvents } from 'node:timers/promises';
import { valueOr } from '@drvs/contracts';
import { makePublicFolder, writeReadable } from './public-files.js';

/**
 * Not listed: whatever may hold a credential, such as pip.conf, npmrc and gitconfig. Links in /usr cannot replace this list,
 * since some lead to just such files.
 */
const SETTINGS = [
  'alternatives ld\\.so\\.(cache|conf|conf\\.d) [a-z]+[-_]release debian_version',
  'localtime timezone locale\\.(alias|conf) mime\\.types magic protocols services papersize xml sgml',
  'inputrc terminfo vim vim?rc nanorc emacs groff manpath\\.config man_db\\.conf fonts texmf texlive',
  'R python[\\d.]* matplotlibrc perl java(-\\d+-openjdk)? octave.* ghostscript ImageMagick-\\d+',
  'openmpi.* mpich.* pmix-mca-params\\.conf ucx libibverbs\\.d flexiblas(64)?rc(\\.d)? fftw OpenCL',
  'lmod environment-modules modulefiles crypto-policies',
].flatMap((group) => group.split(' ').map((name) => new RegExp(`^${name}$`)));
/** Where OpenSSL, GnuTLS (through p11-kit) and Java find their settings and authorities, on Debian and on Red Hat. */
const TLS_SETTINGS = [
  ...['ssl', 'pki/tls'].flatMap((folder) =>
    ['certs', 'cert.pem', 'openssl.cnf', 'openssl.d', 'fips_local.cnf', 'ct_log_list.cnf'].map(
      (name) => `${folder}/${name}`,
    ),
  ),
  'pki/ca-trust',
  'pki/java/cacerts',
  'gnutls/config',
];
/** The default panels and menus of desktops. The rest of xdg is left out, because pip reads its index's URL there. */
const DESKTOP_SETTINGS = ['xdg/xfce4', 'xdg/menus', 'jwm'];
/** They define `module` and its search path, in Debian's packages, EPEL's and Lmod's own instructions. */
export const MODULE_PROFILES = ['00-modulepath.sh', 'lmod.sh', 'modules.sh', 'z00_lmod.sh'].map(
  (name) => `profile.d/${name}`,
);
/** Readable by all in some packages, and meant for secrets. */
const NEVER_COPIED = /password|\.(key|p12|pfx)$|^Renviron\.site$/;
/** Servers on Red Hat often keep their key and certificate in one file in pki/tls/certs. */
const PRIVATE_KEY = /-----BEGIN [A-Z0-9 ]*PRIVATE KEY/;
export const MAX_FILE_BYTES = 8 * 1_048_576;

export async function copyHostEtc(target: string, hostEtc = '/etc'): Promise<void> {
  const etc = realpathSync(hostEtc);
  const names = readdirSync(etc).filter((name) => SETTINGS.some((pattern) => pattern.test(name)));
  for (const name of [...names, ...TLS_SETTINGS, ...DESKTOP_SETTINGS, ...MODULE_PROFILES]) {
    if (isReachable(etc, join(etc, name))) copyPublic(etc, join(etc, name), join(target, name));
    await yieldToEvents();
  }
}

/** Copies what every user of the host may read. */
function copyPublic(etc: string, source: string, target: string): void {
  const stat = lstatSync(source, { throwIfNoEntry: false });
  if (stat === undefined || (stat.mode & 0o004) === 0 || NEVER_COPIED.test(basename(source))) return;
  makePublicFolder(dirname(target));
  if (stat.isSymbolicLink()) {
    const file = linkedFile(etc, source);
    if (file === null) symlinkSync(readlinkSync(source), target);
    else copyPublic(etc, file, target);
  } else if (stat.isFile() && stat.size <= MAX_FILE_BYTES) {
    const content = readFileSync(source);
    if (!PRIVATE_KEY.test(content.toString('latin1'))) writeReadable(target, content);
  } else if (stat.isDirectory() && (stat.mode & 0o001) !== 0) {
    makePublicFolder(target);
    for (const name of readdirSync(source)) copyPublic(etc, join(source, name), join(target, name));
  }
}

/**
 * The file in /etc that a link stands for. It is copied in the link's place, wherever the system keeps it.
 * Not so in `alternatives`, which also selects settings that are not listed, such as my.cnf.
 */
function linkedFile(etc: string, link: string): string | null {
  if (link.startsWith(join(etc, 'alternatives/'))) return null;
  const path = valueOr(() => realpathSync.native(link), null);
  return path?.startsWith(`${etc}/`) && statSync(path).isFile() && isReachable(etc, path) ? path : null;
}

/** Whether every user may pass through the folders between /etc and the path. */
function isReachable(etc: string, path: string): boolean {
  const folder = dirname(path);
  if (folder === etc) return true;
  return (valueOr(() => statSync(folder).mode, 0) & 0o001) !== 0 && isReachable(etc, folder);
}
