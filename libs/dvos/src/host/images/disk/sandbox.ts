/** Runs the tools that read an uploaded disk: without privileges or network, and with none of the node's files but its programs. */

import { chown, link, mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { programsFolder } from '@drvs/drvmm-core/host';
import { type ProgramName, program } from '../../programs.js';
import { startChild } from '../child.js';
import { CONVERTER_UID } from '../host-users.js';
import { MAX_DISK_BYTES } from './formats.js';

export const MAX_OUTPUT_BYTES = 2 ** 20;
const MEMORY_BYTES = 2 ** 30;
const NAMESPACES = ['--mount', '--pid', '--net', '--ipc', '--kill-child'];
/** $1: the folder; $2: the uid; $3: the programs folder; $4: the installation of the tool; then the command. */
const ENTER = `umask 022; mount -n -t tmpfs -o mode=755,size=64k sandbox "$1/root"; cd "$1/root"
for path in /usr /bin /sbin /lib /lib64 "$3" "$4"; do
  if [ -e ".$path" ] || [ ! -e "$path" ]; then continue; fi
  if [ -L "$path" ] && [ "$(dirname "$path")" = / ]; then cp -d "$path" .
  else mkdir -p ".$path"; mount -n --bind -o ro,nosuid,nodev "$path" ".$path"; fi
done
mkdir -p disk dev proc; mount -n --bind -o nosuid,nodev,noexec "$1/disk" disk; mount -n -t proc -o hidepid=2 proc proc
mknod -m 666 dev/null c 1 3; uid=$2; shift 4
exec chroot . setpriv --reuid="$uid" --regid="$uid" --clear-groups --bounding-set=-all --inh-caps=-all --no-new-privs \\
  --pdeathsig KILL -- env -C /disk "$@"`;

export class Sandbox {
  /** Its working folder, on the node. */
  readonly files: string;

  constructor(
    private readonly folder: string,
    private readonly signal: AbortSignal,
  ) {
    this.files = join(folder, 'disk');
  }

  /** The upload becomes the file `name`. */
  async create(upload: string, name: string): Promise<void> {
    for (const path of [this.files, join(this.folder, 'root')]) await mkdir(path);
    await link(upload, join(this.files, name));
    for (const path of [this.files, upload]) await chown(path, CONVERTER_UID!, -1);
  }

  /** @param tool is `$0` in the script. @throws Error with its standard error */
  async run(script: string, args: readonly (string | number)[] = [], tool?: ProgramName): Promise<Buffer> {
    const path = tool ? await program(tool) : '/bin/sh';
    const command = [
      ...[
        ...NAMESPACES,
        'sh',
        '-ec',
        ENTER,
        'sh',
        this.folder,
        CONVERTER_UID,
        programsFolder(),
        dirname(dirname(path)),
      ],
      ...['prlimit', `--fsize=${MAX_DISK_BYTES}`, `--data=${MEMORY_BYTES}`, '--core=0'],
      ...[
        'bash',
        '--norc',
        '-eo',
        'pipefail',
        '-c',
        `{ ${script}; } | head -c ${MAX_OUTPUT_BYTES}`,
        path,
        ...args,
      ],
    ];
    const { process: child, done } = startChild('unshare', command.map(String), {
      stdio: ['ignore', 'pipe', 'pipe'],
      signal: this.signal,
    });
    return (await Promise.all([buffer(child.stdout!), done]))[0];
  }
}
