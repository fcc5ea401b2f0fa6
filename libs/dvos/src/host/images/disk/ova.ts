/** Takes the disk out of an OVA, or out of a tar archive with one disk. No name from the archive becomes a path. */

import { posix } from 'node:path';
import { unescape as decodeUri } from 'node:querystring';
import { type GuestHardware, msg } from '@drvs/contracts';
import { namesOtherFiles, refused, truncated } from './formats.js';
import { notOneDisk, readOvf } from './ovf.js';
import { MAX_OUTPUT_BYTES, type Sandbox } from './sandbox.js';

const MAX_MEMBERS = 64;
const MEMBER = 'tar -xOf "$1" --occurrence --no-wildcards --no-unquote -- "$2"';
/** Zeros become holes. */
export const writeSparse = (file: string): string =>
  `dd of=${file} bs=64k conv=sparse iflag=fullblock status=none`;

/** Tools on Windows may write UTF-16. */
function textOf(bytes: Buffer): string {
  const encoding = { fffe: 'utf-16le', feff: 'utf-16be' }[bytes.toString('hex', 0, 2)];
  return new TextDecoder(encoding).decode(bytes);
}

/** Writes the disk to `target`. @returns what the description says of its hardware */
export async function extractDisk(
  sandbox: Sandbox,
  archive: string,
  target: string,
): Promise<Partial<GuestHardware>> {
  const listing = await sandbox.run('tar -tf "$1" --quoting-style=literal', [archive]).catch(() => {
    throw truncated();
  });
  const members = String(listing)
    .split('\n')
    .filter((name) => name !== '' && !posix.basename(name).startsWith('._'));
  if (members.length > MAX_MEMBERS) throw refused(msg`it has more than ${MAX_MEMBERS} files`);
  const read = async (pattern: RegExp): Promise<{ folder: string; text: string } | undefined> => {
    const name = members.find((each) => pattern.test(each));
    if (name === undefined) return undefined;
    const bytes = await sandbox.run(`${MEMBER} || :`, [archive, name]);
    if (bytes.length >= MAX_OUTPUT_BYTES) throw refused(msg`its description exceeds 1 MiB`);
    return { folder: posix.dirname(name), text: textOf(bytes) };
  };
  const ovf = await read(/\.ovf$/i);
  const machine = ovf && readOvf(ovf.text);
  const paths =
    machine && [machine.disk, decodeUri(machine.disk)].map((name) => posix.join(ovf.folder, name));
  const disks = members.filter(
    (name) => paths?.includes(posix.normalize(name)) ?? /\.(vmdk|vhdx?|vdi|qcow2|raw)$/i.test(name),
  );
  if (disks.length !== 1) throw machine && disks.length === 0 ? namesOtherFiles() : notOneDisk(disks.length);
  await sandbox.run(`${MEMBER} | ${writeSparse('"$3"')}`, [archive, disks[0]!, target]);
  await verify(sandbox, target, posix.basename(disks[0]!), (await read(/\.mf$/i))?.text ?? '');
  return machine?.hardware ?? {};
}

/** @param manifest has lines such as `SHA256(name)= digest` */
async function verify(sandbox: Sandbox, file: string, name: string, manifest: string): Promise<void> {
  const lines = manifest.matchAll(/^SHA(?:2-)?(1|256|512) ?\((.{1,255})\) ?= ?([0-9a-f]+)/gim);
  const [, bits, , digest = ''] = lines.find((line) => line[2] === name) ?? [];
  if (bits && !String(await sandbox.run(`sha${bits}sum "$1"`, [file])).startsWith(digest.toLowerCase()))
    throw truncated();
}
