/** The clients that may reach a port, written after it: `5432@10.1.0.0/16,10.2.0.7`. */

/** @param text what follows the `@`; a single address becomes a range */
export const parseSources = (text?: string): string[] =>
  text?.split(',').map((range) => range.trim().replace(/^[^/]*$/, '$&/32')) ?? [];

export const withSources = (port: string | number, from?: readonly string[] | null): string =>
  from?.length ? `${port}@${from.join(',')}` : String(port);
