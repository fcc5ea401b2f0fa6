import type { Shell } from '../shell.js';

/** Prints the `warnings` of a response, or of an operation's result. */
export function noteWarnings(shell: Shell, result: unknown, prefix = ''): void {
  for (const warning of (result as { warnings?: string[] } | null | undefined)?.warnings ?? [])
    shell.note(`warning: ${prefix}${warning}`);
}
