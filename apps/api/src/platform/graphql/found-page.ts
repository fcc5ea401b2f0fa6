import { z } from 'zod';

/** Search words and a page of the matches: an offset, and at most `maxFirst` items. */
export const foundPage = (words: z.ZodString, first: number, maxFirst: number) =>
  z.object({
    words: words.default(''),
    after: z.int().min(0).default(0).describe('The number of matches to skip'),
    first: z.int().min(1).max(maxFirst).default(first).describe(`At most ${maxFirst}; default ${first}`),
  });
