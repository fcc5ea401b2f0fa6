/** Finds the cause of a failure in CRIU's log. */

/** CRIU's own lines begin with a time in parentheses. The lines before an error are from a program that it has run. */
const ERROR = /^(?<output>(?:[^(\n].*\n){0,100}).*? Error \([^)]*\): (?<text>.*)/gm;
/** CRIU continues after these. native/host/criu-containers.c causes the second. */
const HARMLESS_ERROR = /RLIMIT_NOFILE|^Can't setns \d+\/mnt: Operation not supported/;
const FAILED_PROGRAM = /^exited, status=/;
const UNREAD_PAGES = / Error \([^)]*pagemap\.c:\d+\): (.*)/;

/** The first error is the cause; the others follow from it. File names in it are the guest's, so controls are dropped. */
export function criuReason(log: string): string | undefined {
  const error = log.matchAll(ERROR).find(({ groups }) => !HARMLESS_ERROR.test(groups!.text!));
  if (error === undefined) return undefined;
  const { output = '', text = '' } = error.groups!;
  const reason = (FAILED_PROGRAM.test(text) && output.split('\n')[0]) || text;
  return reason.replace(/\p{Cc}/gu, ' ').trim();
}

/** When CRIU cannot read the pages of shared memory, it only logs that, and leaves zeros in their place (criu/shmem.c). */
export const unreadPagesReason = (log: string): string | undefined => UNREAD_PAGES.exec(log)?.[1];
