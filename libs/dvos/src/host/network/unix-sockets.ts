import { readFileSync } from 'node:fs';

/** The fourth column of /proc/net/unix has this flag after listen(2). */
const LISTENER = /^(?:\S+ +){3}00010000 (?: *\S+ ){3}(.+)$/gm;

/**
 * The paths, as given to bind(2), of the Unix sockets that listen in the network namespace of a process. The file of a socket
 * appears earlier, and refuses connections until then.
 */
export function listeningPaths(pid: number): string[] {
  try {
    return [...readFileSync(`/proc/${pid}/net/unix`, 'utf8').matchAll(LISTENER)].map(([, path]) => path!);
  } catch {
    return []; // The process has ended.
  }
}
