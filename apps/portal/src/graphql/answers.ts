import { createRequest, formatDocument, type SSRData, stringifyDocument } from '@urql/core';
import type { DocumentNode } from 'graphql';
import { cookies, headers } from 'next/headers';
import { BASE_PATH } from './addresses';

/** Where this server finds the API. Without it the browser asks for everything itself. */
const API_URL = process.env.API_URL ?? null;
/** A page does not wait longer for its answers: the browser asks again, and says what is wrong. */
const PATIENCE_MS = 1_500;

/**
 * What the first questions of a page are answered to who asks for it, so that the page comes with them and shows them before
 * any script has run. Nothing where one goes from screen to screen, and where the API does not answer.
 */
export async function answersTo(...questions: DocumentNode[]): Promise<SSRData> {
  const { size } = await cookies();
  const asked = await headers();
  if (API_URL === null || size === 0 || !asked.get('accept')?.includes('text/html')) return {};
  const answers = questions.map(async (question) => {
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
  const known = await Promise.allSettled(answers);
  return Object.fromEntries(known.flatMap((each) => (each.status === 'fulfilled' ? each.value : [])));
}
