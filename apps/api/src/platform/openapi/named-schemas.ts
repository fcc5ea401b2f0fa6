import * as contracts from '@drvs/contracts';
import { z } from 'zod';
import { openApiSchema } from './endpoint.js';
import type { JsonSchema } from './examples.js';
import { tidy } from './whole-document.js';

/** Two objects of one field may look alike and mean different things; they stay where they are. */
const MIN_NAMED_PROPERTIES = 2;
/** Clients refer to these components by their full names. */
const NAMED_WITH_SUFFIX = new Set([
  'AuditArchiveView',
  'BackupRepositoryView',
  'BackupView',
  'DrvmLimitsView',
]);

/**
 * The schemas that have a name in the code, by how they are written in the document: what looks the same there is the
 * same thing, and becomes one component of this name.
 */
export function namedSchemas(): Map<string, string> {
  const names = new Map<string, string>();
  const taken = new Set<string>();
  for (const [exported, value] of Object.entries(contracts)) {
    if (!(value instanceof z.ZodType)) continue;
    const name = componentName(exported);
    for (const io of ['output', 'input'] as const) {
      const written = writtenSchema(value, io);
      if (!written || Object.keys(written.properties ?? {}).length < MIN_NAMED_PROPERTIES) continue;
      const key = JSON.stringify(written);
      const own = io === 'output' || !taken.has(name) ? name : `${name}Input`;
      if (names.has(key) || taken.has(own)) continue;
      names.set(key, own);
      taken.add(own);
    }
  }
  return names;
}

/** `DrvmView` is the component `Drvm`, unless another schema has that name. */
function componentName(exported: string): string {
  if (!exported.endsWith('View')) return exported.replace(/Answer$/, '');
  const name = exported.slice(0, -'View'.length);
  return name in contracts || NAMED_WITH_SUFFIX.has(exported) ? exported : name;
}

/** null for one that JSON Schema cannot say (a transformation, for instance). */
function writtenSchema(schema: z.ZodType, io: 'input' | 'output'): JsonSchema | null {
  return contracts.valueOr(() => tidy(openApiSchema(schema, io), io), null);
}
