/** Directory trees, copied in batches: a list of entries, followed by the contents of the small files among them. */
import { z } from 'zod';
import { DrvsError } from './errors.js';
import { msg } from './localizable/index.js';
import type { ContainerContracts } from './method-contract.js';

/** A batch is applied in one turn of the container's event loop, which this keeps short. */
export const MAX_BATCH_ENTRIES = 500;
/** A batch is closed when it has reached this size. Larger files are transferred one by one. */
export const TREE_BATCH_BYTES = 1_048_576;

const Text = z
  .string()
  .min(1)
  .max(4096)
  .refine((text) => !text.includes('\0') && text.isWellFormed(), 'must be valid Unicode without NUL');

export const RelativePath = Text.refine(
  (path) => path.split('/').every((name) => name !== '' && name !== '.' && name !== '..'),
  'must be a relative path without ".", ".." or empty components',
);

export const ModeRule = z
  .enum(['exact', 'copy', 'default'])
  .describe(
    'How modes apply in a DRVM with personal accounts. `exact`: as with `chmod`. `copy`: as with `cp`, what exists keeps its mode, and the umask or a default ACL narrows that of a new file. `default`: as `copy`, from 666 for files and 777 for directories',
  );
export type ModeRule = z.infer<typeof ModeRule>;

/** The file that a draft becomes. With personal accounts, the container keeps such a draft in a private place. */
export const UploadTarget = z.object({ path: z.string(), mode: z.int(), modes: ModeRule });
export type UploadTarget = z.infer<typeof UploadTarget>;

export const TreeEntry = z.object({
  path: RelativePath,
  /** `special`: a device, /proc or a host folder. It is listed but cannot be copied. */
  kind: z.enum(['file', 'directory', 'symlink', 'special']),
  mode: z.int().min(0).max(0o7777),
  /** Since 1970, with a fraction. */
  modifiedMs: z.number().min(0).max(8.64e15),
  size: z.int().min(0).default(0),
  /** The file's content is the next `size` bytes of the batch. Without it, a write only sets the mode and time. */
  inline: z.boolean().default(false),
  target: Text.optional(),
  /** With the rule `copy`: this copy has created and filled the directory, whose owner now loses the permissions that `mode` lacks. */
  isCreated: z.boolean().optional(),
});
export type TreeEntry = z.infer<typeof TreeEntry>;

export const TreeBatch = z.object({ entries: z.array(TreeEntry).max(MAX_BATCH_ENTRIES) });
/** `next` is the `after` of the next page; null on the last one. */
export const TreePage = TreeBatch.extend({ next: RelativePath.nullable() });
export type TreePage = z.infer<typeof TreePage>;

export class TreeBatchBuilder {
  readonly entries: TreeEntry[] = [];
  readonly contents: Uint8Array[] = [];
  #bytes = 0;

  get isFull(): boolean {
    return this.entries.length >= MAX_BATCH_ENTRIES || this.#bytes >= TREE_BATCH_BYTES;
  }

  add(entry: Omit<TreeEntry, 'inline'>, content?: Uint8Array): void {
    this.entries.push({ ...entry, size: content?.length ?? entry.size, inline: content !== undefined });
    if (content !== undefined) this.contents.push(content);
    // JSON needs up to six bytes for a character.
    this.#bytes += (content?.length ?? 0) + 6 * (entry.path.length + (entry.target?.length ?? 0));
  }
}

/** Pairs each entry with its inline content. @returns null when the sizes do not add up to the body's */
export function splitContents(
  entries: readonly TreeEntry[],
  body: Uint8Array,
): [TreeEntry, Uint8Array | null][] | null {
  let end = 0;
  const pairs = entries.map((entry): [TreeEntry, Uint8Array | null] => {
    if (!entry.inline) return [entry, null];
    end += entry.size;
    return [entry, body.subarray(end - entry.size, end)];
  });
  return end === body.length ? pairs : null;
}

export const fileChanged = (path: string): DrvsError =>
  new DrvsError('StateConflict', msg`${path} was replaced or rewritten while it was read`, {
    hint: 'Copy it again when no program writes it.',
    details: { reason: 'file-changed' },
  });

export const FileTreeMethods = {
  /** What is below a directory, depth first and sorted by name. Links are not followed. */
  'file.readTree': {
    policy: { rights: 'file', retry: 'safe', route: 'blocks' },
    tags: ['activity', 'keepsFiles', 'returnsBody'],
    params: z.object({
      path: z.string(),
      after: RelativePath.nullable().default(null),
      changedAfterMs: z.number().optional(),
    }),
    /** `changed`, in a storage pool: the files with a later inode change time, which no guest can set. */
    result: TreePage.extend({ changed: z.array(RelativePath).optional() }),
  },
  /** Creates or replaces entries below a directory. Idempotent. Only with personal accounts is a link to a file followed. */
  'file.writeTree': {
    policy: { rights: 'file', retry: 'safe', route: 'blocks' },
    tags: ['activity', 'storesBody'],
    params: TreeBatch.extend({ path: z.string(), modes: ModeRule.optional() }),
    result: z.object({}),
  },
} as const satisfies ContainerContracts;
