/** Full-text search of the manual. Runs on the server only, so no browser loads the index. */
import MiniSearch from 'minisearch';
import { languageOf, manualPath } from './address';
import type { ManualPage } from './render';

export interface ManualHit {
  /** The portal's path of the section. */
  path: string;
  page: string;
  heading: string;
}

const MAX_HITS = 6;
/** Anybody may search without signing in, so the work of one query is bounded. */
const MAX_QUERY_LENGTH = 100;
const MAX_TERMS = 8;
/** The pages for developers come after those for users. */
const DEVELOPER_PAGES = /^(internals|decisions|webassembly|api)\/|^testing\.md$/;

const tokenize = (text: string): string[] =>
  text
    .normalize('NFD')
    .replace(/\p{M}/gu, '')
    .match(/[\p{L}\p{N}]+/gu) ?? [];

export class ManualIndex {
  readonly #index = new MiniSearch<ManualHit & { file: string; text: string }>({
    idField: 'path',
    fields: ['page', 'heading', 'text'],
    storeFields: ['file', 'page', 'heading'],
    tokenize,
  });

  add(file: string, { title, sections }: ManualPage): void {
    this.#index.addAll(
      sections.map(({ anchor, heading, text }, nth) => ({
        path: manualPath(nth === 0 ? file : `${file}#${anchor}`),
        file,
        page: title,
        heading,
        text,
      })),
    );
  }

  /** The best section of each of the best pages. Words may be incomplete or slightly misspelt. */
  search(query: string, locale: string): ManualHit[] {
    const terms = tokenize(query.slice(0, MAX_QUERY_LENGTH)).slice(0, MAX_TERMS);
    const found = this.#index.search(terms.join(' '), {
      combineWith: 'AND',
      prefix: (term) => term.length > 2,
      fuzzy: (term) => (term.length > 4 ? 1 : false),
      boost: { heading: 3, page: 2 },
      boostDocument: (_id, _term, stored) => weightOf(String(stored?.file), locale),
    });
    return [...Map.groupBy(found, ({ file }) => file).values()]
      .slice(0, MAX_HITS)
      .map(([best]) => ({ path: best!.id, page: best!.page, heading: best!.heading }));
  }
}

const weightOf = (file: string, locale: string): number =>
  (DEVELOPER_PAGES.test(file) ? 0.3 : 1) * (languageOf(file) === locale ? 1 : 0.5);
