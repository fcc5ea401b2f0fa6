import { join } from 'node:path';

/**
 * What a node keeps of one DRVM:
 *
 *     <agent's data>/drvms/<drvm>/
 *         place.json      index, port, host user; made by drvm.prepare
 *         key.pem         the container's private key (key-ring.ts); it never leaves this folder
 *         spec.json       the newest ContainerSpec
 *         wanted.json     whether the container is to run
 *         runtime.json    the process that runs it now
 *         *.copy          a checksummed copy of each of the above (state-file.ts)
 *         container.log   what the container wrote to its standard error
 *         run/            control.sock, and the events that wait for an agent; the container's own
 *         data/           the container's files; its own
 *
 * The agent writes all but run/ and data/, and believes nothing that lies in those two. This file is shared with the
 * container process and imports nothing heavy.
 */
export function drvmFolder(root: string) {
  return {
    root,
    place: join(root, 'place.json'),
    key: join(root, 'key.pem'),
    spec: join(root, 'spec.json'),
    wanted: join(root, 'wanted.json'),
    runtime: join(root, 'runtime.json'),
    log: join(root, 'container.log'),
    run: join(root, 'run'),
    socket: join(root, 'run', 'control.sock'),
    events: join(root, 'run', 'events.jsonl'),
    data: join(root, 'data'),
  };
}

export type DrvmFolder = ReturnType<typeof drvmFolder>;

/** The argument by which a container names its folder; also how it is found among the host's processes. */
export const FOLDER_ARGUMENT = '--drvs-folder';
/** Where the container listens for its DRVM's other containers. */
export const LISTEN_ARGUMENT = '--drvs-listen';
/** In the environment of a container: the host of the API. */
export const API_HOST_VARIABLE = 'DRVS_API_HOST';

/** Exit codes of a container (the last line of its log says more). */
export const CONTAINER_EXIT = {
  /** Stopped as asked. */
  done: 0,
  /** Its files or arguments are not usable (sysexits EX_CONFIG). */
  unusable: 78,
  /** It could not start: a port that is taken, a file system that does not open (EX_UNAVAILABLE). */
  unavailable: 69,
  /** An assertion failed or an error was not caught (EX_SOFTWARE). */
  failed: 70,
} as const;
