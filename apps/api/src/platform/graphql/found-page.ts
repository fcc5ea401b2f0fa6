import { z } from 'zod';

/** An argument that may be left out or null, and then is `value`. */
export const orElse = <Schema extends z.ZodType, const Value>(schema: Schema, value: Value) =>
  schema.nullish().transform((given) => given ?? value);

/** Search words and a page of the matches: an offset, and at most `maxFirst` items. */
export const foundPage = (limits: { wordsLength: number; first: number; maxFirst: number }) =>
  z.object({
    words: orElse(z.string().max(limits.wordsLength), ''),
    after: orElse(z.int().min(0), 0),
    first: orElse(z.int().min(1).max(limits.maxFirst), limits.first),
  });
