import { z } from 'zod';

export const Path = z
  .string()
  .min(1)
  .max(4_096)
  .startsWith('/', 'a path inside the DRVM begins with /')
  .refine((path) => !path.includes('\0'), 'a path must not contain NUL');
export const MakeDirectory = z.object({ path: Path, parents: z.boolean().default(false) });
export const Rename = z.object({ from: Path, to: Path });
