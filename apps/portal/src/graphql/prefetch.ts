import { createRequest, formatDocument, type SSRData, stringifyDocument } from '@urql/core';
import type { DocumentNode } from 'graphql';
import { cookies, headers } from 'next/headers';
import { BASE_PATH } from './addresses';

/** Where this server finds the API. Without it the browser asks for everything itself. */
const API_URL = process.env.API_URL ?? null;
/** A page does not wait longer for its data: the browser queries again, and shows the error. */
const PATIENCE_MS = 1_500;

/**
 * Runs the first queries of a page as its user, so that the page comes with their results and shows them before
 * any script has run. Nothing where one goes from screen to screen, and where the API does not respond.
 */
export async function prefetch(...questions: DocumentNode[]): Promise<SSRData> {
  const { size } = await cookies();
  const asked = await headers();
  if (API_URL === null || size === 0 || !asked.get('accept')?.includes('text/html')) return {};
  const responses = questions.map(async (question) => {
    const { key, query } = createRequest(question, {});
    const response = await fetch(`${API_URL}${BASE_PATH}/graphql`, {
      method: 'POST',
      headers: {
        'content-type': 'application/json',
        cookie: asked.get('cookie') ?? '',
        'x-request-id': asked.get('x-request-id') ?? '',
      },
      body: JSON.stringify({ query: stringifyDocument(formatDocument(query)) }),
      cache: 'no-store',
      signal: AbortSignal.timeout(PATIENCE_MS),
    });
    const { data, errors } = (await response.json()) as { data?: unknown; errors?: unknown[] };
    return errors === undefined && data ? [[key, { data: JSON.stringify(data) }] as const] : [];
  });
  const known = await Promise.allSettled(responses);
  return Object.fromEntries(known.flatMap((each) => (each.status === 'fulfilled' ? each.value : [])));
}
