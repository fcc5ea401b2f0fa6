import { z } from 'zod';

/** An argument that may be left out or null, and then is `value`. */
export const orElse = <Schema extends z.ZodType, const Value>(schema: Schema, value: Value) =>
  schema.nullish().transform((given) => given ?? value);

/** Search words and a page of the matches: an offset, and at most `firstMax` items. */
export const foundPage = (most: { wordsLength: number; first: number; firstMax: number }) =>
  z.object({
    words: orElse(z.string().max(most.wordsLength), ''),
    after: orElse(z.int().min(0), 0),
    first: orElse(z.int().min(1).max(most.firstMax), most.first),
  });
