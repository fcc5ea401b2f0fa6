/** An agent's notes about its node, and which kinds of DVOS the node offers, as `drvs-agent join`, `drvs node show` and the portal list them. */
import { z } from 'zod';
import { DvosKind } from './dvos.js';
import { type Localizable, localize, textsFields } from './localizable/index.js';
import { type NodeNote } from './resources.js';
import { LocalizableView } from './views/common.js';

export const NodeKind = z
  .object({
    kind: z.string(),
    isOffered: z.boolean(),
    isPending: z.boolean().optional().describe('Its agent has just started, and may yet offer the kind'),
    notes: z
      .array(z.string())
      .describe('Why it is not offered, or what it cannot do there, with the remedies'),
    noteTexts: z.array(LocalizableView).optional().describe('The notes, for translation'),
  })
  .describe('Whether a node runs DRVMs of one kind');
export type NodeKind = z.infer<typeof NodeKind>;

export const obstacleNote = (kind: DvosKind, text: Localizable): NodeNote => ({
  kind,
  code: 'obstacle',
  text,
});

const STILL_TRYING = 'its programs are still being tried. Look again in a minute.';
export const pendingNote = (kind: DvosKind): NodeNote => ({ kind, code: 'pending', text: STILL_TRYING });

/** The note as `enforcement.notes` has it. */
export const noteInEnglish = ({ kind, code, text }: NodeNote): string =>
  kind === undefined || code === 'no-migration' ? localize(text) : `${kind}: ${localize(text)}`;

interface WithNotes {
  notes?: NodeNote[];
  enforcement: { notes: string[] };
}

/** An inventory of a release up to 0.5, which a node that is off still has, gets its codes from the English notes. */
export const notesOf = ({ notes, enforcement }: WithNotes): NodeNote[] =>
  notes ?? enforcement.notes.map(fromEnglish);

function fromEnglish(text: string): NodeNote {
  if (text.startsWith('Tasks of linux DRVMs cannot migrate here'))
    return { kind: 'linux', code: 'no-migration', text };
  const kind = DvosKind.options.find((each) => text.startsWith(`${each}: `));
  return kind ? obstacleNote(kind, text.slice(kind.length + 2)) : { text };
}

export function kindsOf(traits: readonly string[], notes: readonly NodeNote[]): NodeKind[] {
  return DvosKind.options.map((kind) => {
    const own = notes.filter((note) => note.kind === kind);
    return {
      kind,
      isOffered: traits.includes(`dvos:${kind}`),
      ...(own.some(({ code }) => code === 'pending') && { isPending: true }),
      ...textsFields(
        'note',
        own.map(({ text }) => text),
      ),
    };
  });
}

export const describeKind = ({ isOffered, notes }: NodeKind): string =>
  isOffered
    ? ['offered', ...notes].join('. ')
    : `not offered${notes.length > 0 ? `: ${notes.join(' Also, ')}` : ''}`;
