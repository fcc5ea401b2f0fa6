import type { Prisma } from '../../gen/client.js';
import type { Actor } from '../access/actor.js';
import { sha256 } from '../access/secrets.js';

/** Holds the longest path whole. */
const MAX_DETAILS_BYTES = 8_192;
/** Characters per string and items per list, tried in turn until the details fit. */
const TRUNCATIONS = [
  [2_048, 128],
  [256, 16],
  [64, 4],
] as const;

/** Stored inside the details, where the entry's hash covers it. */
export interface ViaToken {
  id: string;
  owner: string | null;
}

/** At most `length` characters, in a form that PostgreSQL accepts. */
export function storableText(text: string, length = Number.POSITIVE_INFINITY): string {
  const kept = text.length > length ? `${text.slice(0, length - 1)}…` : text;
  return kept.toWellFormed().replaceAll('\0', '\ufffd');
}

/** The details as stored: valid text, bounded in size, naming the token that acted. */
export function auditDetails(actor: Actor, details: object): Prisma.InputJsonObject {
  const stored = bounded(JSON.stringify(details));
  if (actor.tokenId === null) return stored;
  return { ...stored, viaToken: { id: actor.tokenId, owner: actor.owner ?? null } satisfies ViaToken };
}

function bounded(json: string): Prisma.InputJsonObject {
  const bytes = Buffer.byteLength(json);
  if (bytes <= MAX_DETAILS_BYTES) return shortened(json, bytes, bytes);
  const truncated = { bytes, sha256: sha256(json) };
  for (const [characters, items] of TRUNCATIONS) {
    const details = { ...shortened(json, characters, items), truncated };
    if (Buffer.byteLength(JSON.stringify(details)) <= MAX_DETAILS_BYTES) return details;
  }
  return { truncated };
}

function shortened(json: string, characters: number, items: number): Prisma.InputJsonObject {
  return JSON.parse(json, (_key, value: unknown) => {
    if (typeof value === 'string') return storableText(value, characters);
    if (Array.isArray(value)) return value.slice(0, items);
    if (typeof value !== 'object' || value === null) return value;
    const entries = Object.entries(value).slice(0, items);
    return Object.fromEntries(entries.map(([key, item]) => [storableText(key, characters), item]));
  });
}
