import type { ImageSource, Localizable } from '@drvs/contracts';

/** The creation of one image on this node. */
export interface ImageJob {
  id: string;
  /** Root's alone, and removed afterwards. */
  folder: string;
  maxBytes: number;
  signal: AbortSignal;
  log(line: Localizable): Promise<void>;
}

export type ImageRecipe = ImageSource & { kind: 'build' };

/** @returns the new root, which nothing writes to any more, and its environment */
export type ImageBuilder = (
  recipe: ImageRecipe,
  job: ImageJob,
) => Promise<{ root: string; environment: string[] }>;

const MAX_LINE_CHARACTERS = 1_000;

/** Text from an image or its commands, fit for a terminal and for the database. */
export const printable = (text: string): string =>
  text
    .slice(0, MAX_LINE_CHARACTERS)
    .replace(/\p{Cc}/gu, ' ')
    .replace(/\p{Cs}/gu, '\uFFFD');

/** Longer lines are cut. */
export async function* linesOf(chunks: AsyncIterable<string>): AsyncGenerator<string> {
  let rest = '';
  for await (const chunk of chunks) {
    const lines = (rest + chunk).split(/[\r\n]+/);
    rest = lines.pop()!.slice(0, MAX_LINE_CHARACTERS);
    yield* lines.filter((line) => line !== '').map(printable);
  }
  if (rest !== '') yield printable(rest);
}
