/**
 * The image of a suspended DRVM, in the folder of the primary's copy of the files. It is stored data: later releases must
 * read it (test/compatibility/suspend-image.test.ts), so new fields need defaults.
 *
 *     image/manifest.json     format, the files that it belongs to, SHA-256 of `state`. Without it there is no image.
 *     image/state             ImageState as JSON; has the CRC-32 of all that follows
 *     image/memory.<index>    the processes of one node, one after another: (u32 length | part of a memory)*
 *     image/program.<hash>    an instrumented program: a saved stack fits only the code that wrote it
 */
import { DrvsError, msg, StorageVersion } from '@drvs/contracts';
import { z } from 'zod';
import { EndedReport } from '../nodes/systask.js';
import { PrimaryState } from '../primary/primary-state.js';

export const IMAGE_FORMAT = 1;
export const PART_HEADER_BYTES = 4;

/** What the manifests of all formats have. */
export const ManifestHead = z.object({
  format: z.int().min(1),
  /** Of the spec when it was written. */
  stops: z.int().min(0),
});

export const Manifest = ManifestHead.extend({
  drvmId: z.string(),
  createdAt: z.iso.datetime(),
  /** The versions under which the files are known to be as they were at the suspension, the latest last. */
  versions: z.array(StorageVersion).min(1),
  processes: z.int().min(0),
  bytes: z.number().min(0),
  stateSha256: z.string().length(64),
});
export type Manifest = z.infer<typeof Manifest>;

const SavedProcess = z.object({
  endpoint: z.int(),
  /** Base64 of its record (wasm/kernel/image.ts). */
  record: z.string(),
  /** Its parts in the memory file of its node. The CRC-32 leaves their lengths out. */
  offset: z.int().min(0),
  bytes: z.int().min(0),
  crc: z.int().min(0),
});
export type SavedProcess = z.infer<typeof SavedProcess>;

/** One end of a connection or of a direct pipe. */
const SavedEnd = z.object({
  connection: z.number(),
  side: z.int(),
  /** Base64 of the packed end. Null: it belongs to a host outside the DRVM. */
  packed: z.string().nullable(),
});
export type SavedEnd = z.infer<typeof SavedEnd>;

export const SavedNode = z.object({
  index: z.int().min(0),
  processes: z.array(SavedProcess),
  ends: z.array(SavedEnd),
  /** Exits that the primary had not recorded yet. */
  exits: z.array(EndedReport),
});
export type SavedNode = z.infer<typeof SavedNode>;

export const ImageState = z.object({
  loaderVersion: z.string(),
  primary: PrimaryState,
  nodes: z.array(SavedNode),
  programs: z.array(z.object({ hash: z.string().regex(/^[0-9a-f]{64}$/), crc: z.int().min(0) })),
});
export type ImageState = z.infer<typeof ImageState>;

export const damagedImage = (what: string): DrvsError =>
  new DrvsError('StorageDamaged', msg`the image is damaged: ${what}`);
