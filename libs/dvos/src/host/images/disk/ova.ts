/** Takes the disks out of an OVA, or out of a tar archive of disks. No name from the archive becomes a path. */

import { posix } from 'node:path';
import { unescape as decodeUri } from 'node:querystring';
import { type GuestHardware, MAX_GUEST_DISKS, msg } from '@drvs/contracts';
import { namesOtherFiles, refused, truncated } from './formats.js';
import { type OvfDisk, readOvf } from './ovf.js';
import { MAX_OUTPUT_BYTES, type Sandbox } from './sandbox.js';

const MAX_MEMBERS = 1_024;
const CHUNK = /\.\d{9}$/;
const MEMBER = 'tar -xOf "$1" --occurrence --no-wildcards --no-unquote -- "$2"';
/** Zeros become holes. */
export const writeSparse = (file: string): string =>
  `dd of=${file} bs=64k conv=sparse iflag=fullblock status=none`;
/** $1: the archive; $2: the target; then the members. Prints the length of the target. */
const JOIN_MEMBERS = `mkdir -p "\${2%/*}"; for member in "\${@:3}"; do (set -- "$1" "$member"; ${MEMBER}); done | ${writeSparse('"$2"')}; stat -c %s "$2"`;
const AGAIN = msg`Export or download it again.`;

/** Tools on Windows may write UTF-16. */
function textOf(bytes: Buffer): string {
  const encoding = { fffe: 'utf-16le', feff: 'utf-16be' }[bytes.toString('hex', 0, 2)];
  return new TextDecoder(encoding).decode(bytes);
}

/** A file in the sandbox, or a blank disk. `isRaw`: its name says that it has no header. */
export type ExtractedDisk = { file: string; isRaw?: boolean } | { blankBytes: number };

/** Writes the disks into `folder`. @returns them in the machine's order, and what its description says of its hardware */
export async function extractDisks(
  sandbox: Sandbox,
  archive: string,
  folder: string,
): Promise<{ disks: ExtractedDisk[]; described: Partial<GuestHardware> }> {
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
  const listed: OvfDisk[] =
    machine?.disks ??
    members.filter((name) => /\.(vmdk|vhdx?|vdi|qcow2|raw)$/i.test(name)).map((href) => ({ href }));
  if (!listed.some((disk) => 'href' in disk)) throw refused(msg`it has no disk with data`, AGAIN);
  if (listed.length > MAX_GUEST_DISKS)
    throw refused(
      msg`it has ${listed.length} disks, and a guest has at most ${MAX_GUEST_DISKS}`,
      msg`Remove some disks, and export it again.`,
    );
  const digests = digestsIn((await read(/\.mf$/i))?.text ?? '');
  const disks: ExtractedDisk[] = [];
  for (const disk of listed) {
    if ('blankBytes' in disk) {
      disks.push(disk);
      continue;
    }
    const file = `${folder}/${disks.length}`;
    const parts = partsOf(
      members,
      [disk.href, decodeUri(disk.href)].map((name) => posix.join(ovf?.folder ?? '', name)),
    );
    await extract({ sandbox, archive, digests }, parts, file, disk.fileBytes);
    disks.push({ file, isRaw: /\.(raw|img)$/i.test(disk.href) });
  }
  return { disks, described: machine?.hardware ?? {} };
}

const missingChunk = (name: string, nth: number): Error =>
  refused(msg`it lacks the chunk ${`${name}.${String(nth).padStart(9, '0')}`}`, AGAIN);

/** The member at one of these paths, or its chunks in their order. */
function partsOf(members: readonly string[], paths: readonly string[]): string[] {
  const isAt = (name: string): boolean => paths.includes(posix.normalize(name));
  const whole = members.filter(isAt);
  const parts = whole.length > 0 ? whole : members.filter((name) => isAt(name.replace(CHUNK, ''))).sort();
  if (parts.length === 0) throw namesOtherFiles();
  if (whole.length > 1) throw truncated();
  const gap = parts.findIndex((name, nth) => whole.length === 0 && Number(name.slice(-9)) !== nth);
  if (gap >= 0) throw missingChunk(posix.basename(paths[0]!), gap);
  return parts;
}

type Digests = Map<string, { bits: string; digest: string }>;

/** @param manifest has lines such as `SHA256(name)= digest` */
const digestsIn = (manifest: string): Digests =>
  new Map(
    manifest
      .matchAll(/^SHA(?:2-)?(1|256|512) ?\((.{1,255})\) ?= ?([0-9a-f]+)/gim)
      .map(([, bits, name, digest]) => [name!, { bits: bits!, digest: digest!.toLowerCase() }]),
  );

/** @param fileBytes as the description says, which only the loss of a last chunk is checked by */
async function extract(
  { sandbox, archive, digests }: { sandbox: Sandbox; archive: string; digests: Digests },
  parts: readonly string[],
  file: string,
  fileBytes = 0,
): Promise<void> {
  const verify = async (name: string, source: string, args: string[]): Promise<void> => {
    const { bits, digest = '' } = digests.get(name) ?? {};
    if (bits && !String(await sandbox.run(`${source} | sha${bits}sum`, args)).startsWith(digest))
      throw truncated();
  };
  const name = posix.basename(parts[0]!).replace(CHUNK, '');
  const bytes = Number(String(await sandbox.run(JOIN_MEMBERS, [archive, file, ...parts])));
  if (CHUNK.test(parts[0]!)) {
    if (bytes < fileBytes || digests.has(`${name}.${String(parts.length).padStart(9, '0')}`))
      throw missingChunk(name, parts.length);
    for (const part of parts) await verify(posix.basename(part), MEMBER, [archive, part]);
  }
  await verify(name, 'cat "$1"', [file]);
}
