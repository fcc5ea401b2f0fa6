import { readFileSync } from 'node:fs';
import { localize, type SentText } from '@drvs/contracts';

const { errors, parts } = JSON.parse(
  readFileSync(new URL('../../apps/portal/src/i18n/errors.es.json', import.meta.url), 'utf8'),
);
const catalog = new Map<string, string>(Object.entries({ ...parts, ...errors }));

/** A text of the API as the Spanish portal shows it. */
export const spanishOf = (text: SentText): string => localize(text, catalog);
