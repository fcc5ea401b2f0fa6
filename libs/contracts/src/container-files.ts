/** The methods for single files of a DRVM. */

import { z } from 'zod';
import { UploadTarget } from './file-tree.js';
import type { ContainerContracts } from './method-contract.js';

export const FileStat = z.object({
  path: z.string(),
  kind: z.enum(['file', 'directory', 'symlink', 'device']),
  size: z.number(),
  mode: z.int(),
  modifiedAt: z.string(),
  /** Of a symbolic link. */
  target: z.string().optional(),
  owner: z
    .string()
    .optional()
    .describe('A name, or else a uid. Only in a running DRVM whose people have accounts'),
  group: z.string().optional().describe('A name, or else a gid. Present with `owner`'),
  isOwn: z.boolean().optional().describe('The caller may change its mode. Present with `owner`'),
  isReadOnly: z
    .boolean()
    .optional()
    .describe('Its mode forbids the caller to write. If false, its group or ACL may still forbid it'),
});
export type FileStat = z.infer<typeof FileStat>;

export const ModeChange = z.object({
  skipped: z
    .int()
    .describe('Entries below the directory that kept their modes: those of other people, and hard links'),
});
export type ModeChange = z.infer<typeof ModeChange>;

export const FileMethods = {
  /** Writes the body at `offset`, making the file (and with `parents` its directories). `truncate` first. */
  'file.write': {
    policy: { rights: 'file', retry: 'safe', route: 'blocks' },
    tags: ['activity', 'routine', 'storesBody'],
    params: z.object({
      path: z.string(),
      offset: z.number().default(0),
      truncate: z.boolean().default(false),
      /** In a storage pool: the size of the file afterwards. */
      size: z.int().min(0).optional(),
      /** A file that was removed meanwhile does not come back with a hole. */
      mustExist: z.boolean().optional(),
      parents: z.boolean().default(false),
      mode: z.int().default(0o644),
      draftOf: UploadTarget.optional(),
    }),
    result: z.object({ size: z.number() }),
  },
  /** Result's body holds the bytes, at most 1 MiB. */
  'file.read': {
    policy: { rights: 'file', retry: 'safe', route: 'blocks' },
    tags: ['activity', 'keepsFiles', 'returnsBody', 'routine'],
    params: z.object({
      path: z.string(),
      offset: z.number().default(0),
      length: z.number().default(1_048_576),
    }),
    result: z.object({
      size: z.number(),
      eof: z.boolean(),
      /** Differs after the file was written or replaced, and may also differ otherwise. Absent where that is unknown. */
      version: z.string().max(200).optional(),
    }),
  },
  /** `ofLink`, in a storage pool: a link is not followed. */
  'file.stat': {
    policy: { rights: 'file', retry: 'safe', route: 'primary' },
    tags: ['keepsFiles', 'routine'],
    params: z.object({ path: z.string(), ofLink: z.boolean().optional() }),
    result: FileStat,
  },
  'file.list': {
    policy: { rights: 'file', retry: 'safe', route: 'primary' },
    tags: ['keepsFiles', 'routine'],
    params: z.object({ path: z.string() }),
    result: z.array(FileStat),
  },
  'file.makeDirectory': {
    policy: { rights: 'file', retry: 'unsafe', route: 'primary' },
    tags: ['activity'],
    params: z.object({ path: z.string(), parents: z.boolean().default(false) }),
    result: z.object({}),
  },
  'file.rename': {
    policy: { rights: 'file', retry: 'unsafe', route: 'primary' },
    tags: ['activity'],
    params: z.object({
      from: z.string(),
      to: z.string(),
      /** `from` is a new version of the file `to`, and takes this over from it. */
      keep: z.enum(['owner', 'owner-and-mode']).optional(),
      /** Fails with AlreadyExists if `to` exists. */
      noReplace: z.boolean().optional(),
      draftOf: UploadTarget.optional(),
    }),
    result: z.object({}),
  },
  /** Only in a `linux` DRVM. */
  'file.setMode': {
    policy: { rights: 'file', retry: 'safe', route: 'primary' },
    tags: ['activity'],
    params: z.object({ path: z.string(), mode: z.int().min(0).max(0o777), recursive: z.boolean() }),
    result: ModeChange,
  },
  'file.remove': {
    policy: { rights: 'file', retry: 'unsafe', route: 'primary' },
    tags: ['activity'],
    params: z.object({
      path: z.string(),
      recursive: z.boolean().default(false),
      draftOf: UploadTarget.optional(),
    }),
    result: z.object({}),
  },
} as const satisfies ContainerContracts;
