/**
 * Adds a guest's snapshots to the copies of its disks, also while it runs. QEMU copies no snapshots, and `qemu-img convert -l`
 * cuts one to the present size of its disk. So each is read through a view of the file whose header names the snapshot's tables.
 */

import { DrvsError, guestName, msg } from '@drvs/contracts';
import { REQUIRE_SPARE } from '../../host/pool/pool-reserve.js';
import { DISK_FUNCTIONS, diskNames, type GuestDisk, guestStem } from './disk-set.js';
import { flashCopyEnding } from './snapshots.js';

/** Offsets, from QEMU's docs/interop/qcow2. */
const HEADER = { size: 24, l1Size: 36, l1Offset: 40, snapshots: 60, table: 64, end: 72 };
const ENTRY = { l1Offset: 0, l1Size: 8, idLength: 12, nameLength: 14, extraLength: 36, extra: 40, size: 48 };
const SECTOR_BYTES = 512;

/** Prints a line for each disk: its first sector and its table of snapshots, in base64. No entry is longer than a sector. */
const READ_TABLES = `${DISK_FUNCTIONS}true </pool/home
for file in $(disks_of "$1"); do
  count=$(od -An --endian=big -j${HEADER.snapshots} -N4 -tu4 "$file") table=$(od -An --endian=big -j${HEADER.table} -N8 -tu8 "$file")
  { head -c ${SECTOR_BYTES} "$file"; dd if="$file" skip=$((table / ${SECTOR_BYTES})) count=$((count)) status=none; } | base64 -w0; echo
done`;

/**
 * $1: the disk; $2: its copy; $3: a folder for work; then each snapshot's name, size and header, the oldest first.
 * The copy goes back from snapshot to snapshot by their differences, so that they share what they have in common.
 */
const ADD_SNAPSHOTS = `${REQUIRE_SPARE}disk=$1 copy=$2 work=$3; shift 3
mkdir -p "$work/view"; trap 'rm -rf "$work"' EXIT; ln -s "\${disk%/*}/../image" "$work/image"; cd "$work/view"
bytes() { du -B1 "$1" | cut -f 1; }
create() { qemu-img create -q -f qcow2 -F "$2" -b "json:$3" "$1"; }
go_back() {
  [ $# -eq 3 ] || (shift 3; go_back "$@")
  create view raw '{"driver":"raw","file":{"driver":"file","locking":"off","filename":"'"$disk"'"}}'
  echo "$3" | base64 -d >header; qemu-img convert -n -f raw -O qcow2 header view
  create changes qcow2 '{"driver":"qcow2","file":{"driver":"qcow2","file":{"driver":"file","filename":"'"$PWD"'/view"}}}'
  qemu-img resize -q -f qcow2 --shrink "$copy" "$2"
  require_spare . "$(bytes "$disk")"
  qemu-img rebase -f qcow2 -F qcow2 -b "$copy" changes
  require_spare . "$(bytes changes)"
  # The rebase has stored zeros as data.
  qemu-img convert -f qcow2 -O qcow2 -F qcow2 -B "$copy" changes sparse; rm changes
  qemu-img commit -q -f qcow2 -d sparse; rm sparse
  qemu-img snapshot -c "copied:$1" "$copy"
}
take() { qemu-img snapshot -a "$1" "$copy"; qemu-img snapshot -d "$1" "$copy"; }
qemu-img snapshot -c present "$copy"
go_back "$@"
# Snapshots are listed in the order of their creation.
while [ $# -gt 0 ]; do take "copied:$1"; qemu-img snapshot -c "$1" "$copy"; shift 3; done
take present`;

interface Snapshot {
  /** As in the file. */
  tag: string;
  sizeBytes: number;
  /** Of a file whose present state is the snapshot, in base64. */
  header: string;
  /** Differs for another snapshot of the same name. */
  entry: string;
}

function parseTable(bytes: Buffer): Snapshot[] {
  let rest = bytes.subarray(SECTOR_BYTES);
  return Array.from({ length: bytes.readUInt32BE(HEADER.snapshots) }, () => {
    const nameAt = ENTRY.extra + rest.readUInt32BE(ENTRY.extraLength) + rest.readUInt16BE(ENTRY.idLength);
    const entry = rest.subarray(0, nameAt + rest.readUInt16BE(ENTRY.nameLength));
    rest = rest.subarray(Math.ceil(entry.length / 8) * 8);
    const size = entry.readBigUInt64BE(ENTRY.size);
    const header = Buffer.from(bytes.subarray(0, SECTOR_BYTES)).fill(0, HEADER.snapshots, HEADER.end);
    header.writeBigUInt64BE(size, HEADER.size);
    header.writeUInt32BE(entry.readUInt32BE(ENTRY.l1Size), HEADER.l1Size);
    header.writeBigUInt64BE(entry.readBigUInt64BE(ENTRY.l1Offset), HEADER.l1Offset);
    return {
      tag: entry.toString('utf8', nameAt),
      sizeBytes: Number(size),
      header: header.toString('base64'),
      entry: entry.toString('hex'),
    };
  });
}

async function snapshotsByDisk({ run, number }: GuestDisk): Promise<Snapshot[][]> {
  const lines = (await run(READ_TABLES, guestStem(number))).match(/\S+/g) ?? [];
  return lines.map((line) => parseTable(Buffer.from(line, 'base64')));
}

/** @param folder has the copies. Work files lie beside it meanwhile. */
export async function copySnapshots(guest: GuestDisk, folder: string): Promise<void> {
  const { run, number } = guest;
  const [stem, copy] = [guestStem(number), `${folder}/${guestName(number)}`];
  const disks = await snapshotsByDisk(guest);
  if (disks.flat().length === 0) return;
  try {
    for (const [nth, { ending }] of diskNames(disks.length).entries()) {
      const snapshots = disks[nth]!.flatMap(({ tag, sizeBytes, header }) => [tag, sizeBytes, header]);
      if (snapshots.length > 0)
        await run(ADD_SNAPSHOTS, stem + ending, copy + ending, `${folder}.work`, ...snapshots);
    }
    for (const ending of disks[0]!.map(({ tag }) => flashCopyEnding(tag)))
      await run('[ ! -e "$1" ] || cp "$1" "$2"', stem + ending, copy + ending);
  } finally {
    await requireUnchanged(guest, disks.flat());
  }
}

/** A snapshot's clusters stay as they are only while it exists. The error makes the backup start again. */
async function requireUnchanged(guest: GuestDisk, copied: readonly Snapshot[]): Promise<void> {
  const left = (await snapshotsByDisk(guest)).flat().map(({ entry }) => entry);
  if (copied.every(({ entry }) => left.includes(entry))) return;
  throw new DrvsError(
    'ContainerUnreachable',
    msg`a snapshot of ${guestName(guest.number)} was deleted during the backup`,
  );
}
