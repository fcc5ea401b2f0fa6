import { z } from 'zod';

export const Path = z
  .string()
  .min(1)
  .max(4_096)
  .startsWith('/', 'a path inside the DRVM begins with /')
  .refine((path) => !path.includes('\0'), 'a path must not contain NUL');
export const MakeDirectory = z.object({ path: Path, parents: z.boolean().default(false) });
export const Rename = z.object({
  from: Path,
  to: Path,
  replace: z.boolean().default(false).describe('Replace what exists at `to`, which is otherwise refused'),
});
export type Rename = z.infer<typeof Rename>;

export const SetMode = z.object({
  path: Path,
  mode: z
    .string()
    .regex(/^[0-7]{3}$/, 'three octal digits, for instance 664')
    .describe('In octal. A directory keeps its setgid and sticky bits')
    .meta({ example: '664' }),
  recursive: z
    .boolean()
    .default(false)
    .describe(
      "Below a directory, your own entries get the group's and others' permissions of `mode`, but none that their owner lacks",
    ),
});
export type SetMode = z.infer<typeof SetMode>;

/** Its JSON fits into the body of a request. */
export const MAX_EDITED_BYTES = 256 * 1024;
export const SaveText = z.object({
  path: Path,
  text: z
    .string()
    .refine((text) => Buffer.byteLength(text) <= MAX_EDITED_BYTES, 'at most 256 KiB; upload a larger file'),
  version: z.string().min(1).max(100).describe('As it was read'),
});
export type SaveText = z.infer<typeof SaveText>;
