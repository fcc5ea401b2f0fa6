/** DRVS is never shown in another site's frame, where browsers also block its cookies. This page leads out of one. */
import type { FastifyReply, FastifyRequest } from 'fastify';

const TEXTS = {
  en: {
    open: 'Open DRVS in a new window',
    why: 'DRVS cannot run inside this page, where browsers block its cookies.',
  },
  es: {
    open: 'Abrir DRVS en una ventana nueva',
    why: 'DRVS no puede funcionar dentro de esta página, donde los navegadores bloquean sus cookies.',
  },
};

export const isInFrame = ({ headers }: FastifyRequest): boolean =>
  ['iframe', 'frame', 'object', 'embed'].includes(String(headers['sec-fetch-dest']));

/** @param login repeated in the new window; the platform has not used its hints yet */
export function sendNewWindowPage(
  request: FastifyRequest,
  reply: FastifyReply,
  login: URLSearchParams,
): FastifyReply {
  const language = /\b(en|es)\b/.exec(request.headers['accept-language'] ?? '')?.[1] === 'es' ? 'es' : 'en';
  const { open, why } = TEXTS[language];
  // URLSearchParams percent-encodes quotes and angle brackets.
  const href = `?${login}`.replaceAll('&', '&amp;');
  reply.raw.removeHeader('x-frame-options');
  return reply
    .header('content-security-policy', "default-src 'none'; style-src 'unsafe-inline'")
    .header('cache-control', 'no-store')
    .type('text/html; charset=utf-8')
    .send(`<!doctype html><html lang="${language}"><meta name="viewport" content="width=device-width"><title>DRVS</title>
<main style="font: 1rem system-ui; margin: 2rem"><p><a href="${href}" target="_blank" rel="noopener" style="font-size: 1.25rem">${open}</a><p>${why}</main></html>`);
}
