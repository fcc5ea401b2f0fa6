const HERE = 'http://here.invalid';

/**
 * The page to return to after signing in: a path of this site, or `/`. It is judged by the browser's own URL parser,
 * which drops tabs and line breaks, reads `\` as `/` and resolves dot segments.
 */
export function safePath(path: string | null): string {
  if (!path?.startsWith('/') || !URL.canParse(path, HERE)) return '/';
  const { origin, pathname, search, hash } = new URL(path, HERE);
  return origin === HERE && !pathname.startsWith('//') ? `${pathname}${search}${hash}` : '/';
}
