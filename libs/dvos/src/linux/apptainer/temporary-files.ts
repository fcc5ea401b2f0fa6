/** Finds the parts of the caller's `/tmp` that a container needs. It gets a copy of them (native/tmp-exchange.c). */

const NAMED = /(?:^-\w|(?<![\w./~-]))(?:\/var)?\/tmp(?:\/+(.*?))?(?=$|[\s/:;,<>|&)'"])/g;
const UNSHARED = /(^|[\s=:,<>'"]|^-\w)\/dev\/(shm|fd)(\/|$)/;

/**
 * @param words its directories, binds, arguments and variables
 * @returns entries of `/tmp`, or `/tmp` itself
 */
export function temporaryPaths(words: readonly string[]): string[] {
  const paths = words.flatMap((word) => [
    // In a script, a name ends at a space. In an argument, it may have one.
    ...(/^(?:\/var)?\/tmp\/+([^/]+)/.exec(word)?.slice(1) ?? []),
    ...word.matchAll(NAMED).map(([, name = '']) => name),
  ]);
  // Only the container's shell knows what a pattern or a variable stands for.
  if (paths.some((name) => /^\.{0,2}$|[*?[{$`\\]/.test(name))) return ['/tmp'];
  return [...new Set(paths)].map((name) => `/tmp/${name}`);
}

/** The word that names shared memory or a descriptor of the caller, which a container cannot get. */
export const unsharedIn = (words: readonly string[]): string | undefined =>
  words.find((word) => UNSHARED.test(word));
