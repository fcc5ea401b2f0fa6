import { z } from 'zod';
import { ERROR_CODES, type ErrorCode } from './errors.js';
import type { ContainerContracts } from './method-contract.js';
import { LocalizableView, WARNING_TEXTS } from './views/common.js';

/** A batch of an archive holds at most this many bytes of data and names, and this many pieces. */
export const ARCHIVE_BATCH_BYTES = 512 * 1024;
export const ARCHIVE_BATCH_PIECES = 256;
/** Four times PATH_MAX: a program can nest deeper than any one path that it could name. */
export const MAX_ARCHIVE_PATH_LENGTH = 16_384;
/** Files whose other names are still to come. Beyond that, an export stores hard links as copies. */
export const MAX_OPEN_LINKS = 100_000;
/** Of one entry's `attributes` as JSON. Linux allows 64 KiB for one value, and ext4 about 4 KiB for all. */
export const MAX_ATTRIBUTES_LENGTH = 400_000;
/** An incremental export learns of the previous backup's files in pages of this size. */
export const MAX_KNOWN_FILES = 4_096;

const Count = z.int().min(0);
/** Identifies one version of the file at one path. */
const Stamp = z.string().max(64);

/** A POSIX ACL as `getfacl -n` prints it, with commas between its entries. Linux allows 8,191 of them. */
const Acl = z
  .string()
  .max(180_000)
  .regex(/^(((user|group):\d{0,10}|mask:|other:):[r-][w-][x-](,(?!$)|$))+$/);

/** One name of a DRVM's file tree. A directory comes before its content, a file before its hard links. */
export const ArchiveEntry = z.object({
  /** Relative to the root, which is the empty path. */
  path: z.string().max(MAX_ARCHIVE_PATH_LENGTH),
  kind: z.enum(['file', 'directory', 'symlink', 'link']),
  /** The text of a symbolic link, or the path of the file that a hard link names. */
  target: z.string().max(MAX_ARCHIVE_PATH_LENGTH),
  size: Count,
  /**
   * The length of a file with holes. Its `size` bytes are then in GNU tar's sparse format 1.0: a map of the ranges that have
   * data, and those ranges. No import gets such an entry.
   */
  sparseSize: Count.optional(),
  mode: Count.max(0o7777),
  uid: z.uint32(),
  gid: z.uint32(),
  modifiedMs: Count,
  /** Nanoseconds beyond `modifiedMs`. */
  modifiedNanos: Count.max(999_999),
  /** Only DRVMs with personal accounts store ACLs. */
  acl: Acl.optional(),
  defaultAcl: Acl.optional(),
  /** The other extended attributes, in Base64. `%XX` in a name stands for a byte. */
  attributes: z.record(z.string().regex(/^user\.[!-<>-~]{1,750}$/), z.base64()).optional(),
});
export type ArchiveEntry = z.infer<typeof ArchiveEntry>;

/** What an entry adds to the size of a batch, besides its data. */
export const textLengthOf = ({ path, target, acl = '', defaultAcl = '', attributes }: ArchiveEntry): number =>
  path.length +
  target.length +
  acl.length +
  defaultAcl.length +
  (attributes ? JSON.stringify(attributes).length : 0);

/** A range of an entry's data. The bytes of a batch's pieces follow one another in its body. */
const ArchivePiece = z.object({
  entry: ArchiveEntry,
  offset: Count,
  length: Count,
  /** This field and the next ones are only in an incremental export. */
  stamp: Stamp.optional(),
  /** Of a file that is read. Its stamp counts only if `OpenForWriting` has listed this number on no node. */
  inodeNumber: z.string().max(20).optional(),
  /** A hash of a sparse file's map. The map can change while the stamp does not. */
  mapHash: Stamp.optional(),
  /** The stamp is known, so this is the file's only piece. It has neither data nor extended attributes. */
  isUnchanged: z.boolean().optional(),
  /** Set for a file with several names. */
  inode: z.object({ key: z.string().max(100), names: Count }).optional(),
});
export type ArchivePiece = z.infer<typeof ArchivePiece>;

export interface ArchiveBatch {
  pieces: ArchivePiece[];
  body: Uint8Array;
}

const ArchiveTotals = z.object({ files: Count, bytes: Count });
export type ArchiveTotals = z.infer<typeof ArchiveTotals>;

const Session = z.object({ session: z.uuid() });
const Pieces = z.array(ArchivePiece).max(ARCHIVE_BATCH_PIECES);

/** How far an interrupted export has come: its last complete entry, and the part of the next file. Empty at the start. */
const ExportPosition = z.object({
  after: z.object({ path: ArchiveEntry.shape.path, isDirectory: z.boolean() }).optional(),
  partial: z.object({ stamp: Stamp, mapHash: Stamp.optional(), offset: Count }).optional(),
});
export type ExportPosition = z.infer<typeof ExportPosition>;

/** The files of the previous backup up to the path `until`, which the last page lacks. */
const KnownFiles = z.object({
  stamps: z.array(Stamp).max(MAX_KNOWN_FILES),
  until: ArchiveEntry.shape.path.optional(),
});
export type KnownFiles = z.infer<typeof KnownFiles>;

const ExportedBatch = z.object({
  pieces: Pieces,
  warnings: z.array(z.string()).optional(),
  ...WARNING_TEXTS,
  /** Those of the warnings in spite of which the backup has every byte of every file. */
  harmlessWarnings: z.array(z.string()).optional(),
  /** The export is not at its end, and continues when a read brings the next page of known files. */
  needsKnown: z.boolean().optional(),
});
export type ExportedBatch = z.infer<typeof ExportedBatch>;

/** The method of `pool.callFiles` that lists the files that a DRVM's processes on the node have open or mapped for writing. */
export const OpenForWriting = {
  method: 'home.openForWriting',
  result: z.object({ inodes: z.array(z.string()) }),
} as const;

const Refusal = z.object({
  code: z.enum(Object.keys(ERROR_CODES) as ErrorCode[]),
  message: z.string(),
  hint: z.string().optional(),
});

/** The container methods that export and import a DRVM's files. */
export const ArchiveMethods = {
  /** Freezes the tree for this session, and ends any earlier export. A kind that cannot freeze it estimates the totals. */
  'archive.beginExport': {
    policy: { rights: 'api', retry: 'unsafe', route: 'link' },
    tags: ['keepsFiles'],
    params: Session.extend({
      changesFrom: ExportPosition.optional(),
      /** The caller accepts entries with `sparseSize`. */
      takesSparse: z.boolean().optional(),
    }),
    result: ArchiveTotals.extend({
      /** The export honours `changesFrom` and `known`. Only an API of 0.5.0 reads it. */
      isIncremental: z.boolean().optional(),
      isEstimate: z.boolean().optional(),
      /** Repeat the call: the frozen copy is not complete yet. */
      isPreparing: z.boolean().optional(),
    }),
  },
  /** The next batch, numbered from 0. At the end it has no pieces, and warnings of what was left out or changed meanwhile. */
  'archive.read': {
    policy: { rights: 'api', retry: 'unsafe', route: 'link' },
    tags: ['keepsFiles', 'returnsBody', 'routine'],
    params: Session.extend({ sequence: Count, known: KnownFiles.optional() }),
    result: ExportedBatch,
  },
  'archive.endExport': {
    policy: { rights: 'api', retry: 'unsafe', route: 'link' },
    tags: ['keepsFiles'],
    params: Session,
    result: z.object({}),
  },
  /** Says why an import would fail, and changes nothing. `dataBytes` is without holes; `localBytes` of it go to the primary's `node`. */
  'archive.checkImport': {
    policy: { rights: 'api', retry: 'unsafe', route: 'primary' },
    tags: ['keepsFiles'],
    params: ArchiveTotals.extend({ dataBytes: Count, localBytes: Count, node: z.string() }),
    result: z.object({ refusal: Refusal.optional() }),
  },
  /** `isOwn`: the backup was made of this DRVM. `takesQueue`: the primary has `job.import`. `takesHoles`: the pieces of a file may leave gaps. */
  'archive.beginImport': {
    policy: { rights: 'api', retry: 'unsafe', route: 'link' },
    params: Session.extend({ ...ArchiveTotals.shape, isOwn: z.boolean().optional() }),
    result: z.object({ takesQueue: z.boolean().optional(), takesHoles: z.boolean().optional() }),
  },
  'archive.write': {
    policy: { rights: 'api', retry: 'unsafe', route: 'link' },
    tags: ['routine', 'storesBody'],
    params: Session.extend({ pieces: Pieces }),
    result: z.object({}),
  },
  /** Replaces all files with those that were written, atomically and durably. */
  'archive.commitImport': {
    policy: { rights: 'api', retry: 'unsafe', route: 'link' },
    params: Session,
    result: z.object({ warnings: z.array(z.string()).optional(), ...WARNING_TEXTS }),
  },
} as const satisfies ContainerContracts;

export const BackupView = z.object({
  id: z.uuid(),
  kind: z.enum(['drvm', 'control-plane']),
  tenant: z.string().nullable(),
  drvm: z.string().nullable(),
  drvmId: z.uuid().nullable(),
  createdAt: z.iso.datetime(),
  files: Count,
  bytes: Count.meta({
    description: 'Before deduplication and compression, without the holes of sparse files',
  }),
  readBytes: Count.optional().meta({
    description: 'Bytes of files that an incremental backup read from the DRVM',
  }),
  jobs: Count.optional().meta({
    description: 'Number of unfinished batch jobs, if the backup contains the queue',
  }),
  isScheduled: z.boolean().meta({ description: 'Removed by the retention of the schedule' }),
  keptUntil: z.iso.datetime().optional().meta({ description: 'Kept until this time, and then removed' }),
  replacedBy: z.uuid().optional().meta({
    description:
      'Set if a restore in place made this backup of the files that it replaced: the id of the backup that it restored',
  }),
  isForeign: z.boolean().meta({ description: 'Made by another cluster' }),
  state: z.enum(['unverified', 'verified', 'damaged']),
  verifiedAt: z.iso.datetime().nullable(),
  damage: z.string().nullable(),
  damageText: LocalizableView.optional().describe('The damage, for translation'),
  resticSnapshot: z.string(),
});
export type BackupView = z.infer<typeof BackupView>;

export const BackupRepositoryView = z.object({
  location: z.string(),
  passwordFile: z.string().nullable().meta({ description: 'Null when the password was set by hand' }),
  backups: Count,
  unreadableSnapshots: z
    .array(z.string())
    .meta({ description: 'The ids of the restic snapshots that the last scan could not read' }),
  nextRunAt: z.iso.datetime().nullable(),
  scheduled: z.enum(['all', 'control-plane', 'nothing']).optional().meta({
    description: 'What the runs back up. Until a schedule is chosen, it is the control plane, daily',
  }),
});
export type BackupRepositoryView = z.infer<typeof BackupRepositoryView>;

export const FinalBackupView = z.object({
  id: z.uuid(),
  drvm: z.string(),
  tenant: z.string(),
  course: z.string().nullable(),
  deletedAt: z.iso.datetime(),
  keptUntil: z.iso.datetime(),
  files: Count,
  bytes: Count.meta({ description: 'Before compression' }),
  isWhole: z.boolean().meta({
    description:
      "False: the caller's archive has only their home and what they could read in `/home/shared`, so less than `files` and `bytes`",
  }),
});
export type FinalBackupView = z.infer<typeof FinalBackupView>;

export const ExpiryNoticeView = z.object({
  kind: z.enum(['ending', 'ended', 'deleted', 'class']),
  drvm: z.string().nullable().meta({ description: 'Null in the notice of a course to its teachers' }),
  course: z.string().nullable(),
  at: z.iso.datetime().meta({
    description:
      'By kind: the end of the lease, the deletion, the removal of the final backup, or the end of the class',
  }),
  backup: z.uuid().nullable().meta({ description: 'The id of the final backup of a deleted DRVM' }),
});
export type ExpiryNoticeView = z.infer<typeof ExpiryNoticeView>;

export const SnapshotView = z.object({
  name: z.string(),
  warnings: z
    .array(z.string())
    .optional()
    .describe('Of a new snapshot: names each guest that could not be frozen'),
  ...WARNING_TEXTS,
});
export type SnapshotView = z.infer<typeof SnapshotView>;
