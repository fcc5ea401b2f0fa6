/** Which kinds of DVOS a node offers, as `drvs-agent join`, `drvs node show` and the portal list them. */
import { z } from 'zod';
import { DvosKind } from './dvos.js';

export const NodeKind = z
  .object({
    kind: z.string(),
    isOffered: z.boolean(),
    notes: z
      .array(z.string())
      .describe('Why it is not offered, or what it cannot do there, with the remedies'),
  })
  .describe('Whether a node runs DRVMs of one kind');
export type NodeKind = z.infer<typeof NodeKind>;

/** The note of a kind that an agent which has just started may yet offer. */
export const STILL_TRYING = 'its programs are still being tried. Look again in a minute.';

const NO_MIGRATION = 'Tasks of linux DRVMs cannot migrate here';

/** @param notes of the node's inventory. One about a kind begins with its name and a colon. */
export function kindsOf(traits: readonly string[], notes: readonly string[]): NodeKind[] {
  return DvosKind.options.map((kind) => ({
    kind,
    isOffered: traits.includes(`dvos:${kind}`),
    notes: notes.flatMap((note) => {
      if (note.startsWith(`${kind}: `)) return note.slice(kind.length + 2);
      return kind === 'linux' && note.startsWith(NO_MIGRATION) ? note : [];
    }),
  }));
}

export const describeKind = ({ isOffered, notes }: NodeKind): string =>
  isOffered
    ? ['offered', ...notes].join('. ')
    : `not offered${notes.length > 0 ? `: ${notes.join(' Also, ')}` : ''}`;
