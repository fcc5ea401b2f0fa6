/**
 * What the containers of a DRVM, and VFS on the primary, say to each other about connections: posts between system tasks, and between
 * them and VFS. `(n)` is a double, `[n]` a word of the message.
 */

/** Between containers: a segment (segment.ts). */
export const INET_SEGMENT = 0x600;
/** (CONNECTION), [SIDE], [PLACE]: that container wants the end. */
export const INET_FETCH = 0x601;
/** (CONNECTION), [SIDE], [PLACE] 1 with the last piece, data: an end comes. */
export const INET_ADOPT = 0x602;
/** (CONNECTION), [SIDE]: something has changed at an end that somebody there waits for. */
export const INET_WAKE = 0x603;
/** (CONNECTION), [SIDE]: there is no such end where it was asked for. */
export const INET_GONE = 0x604;
/** (CONNECTION), [SIDE], [PLACE]: processes of that container wait for a change of the end. */
export const INET_WATCH = 0x605;
/** To all containers and to VFS: the sender's INET has begun anew, and the ends that it had are lost. */
export const INET_RESTARTED = 0x623;

/**
 * From VFS: there is an end. (CONNECTION), [SIDE], [PLACE] of the other one or NOWHERE, [OPEN_FLAGS]; with OPEN_DIAL, the other one is
 * a host at [ADDRESS], [PORT].
 */
export const INET_OPEN = 0x610;
/** From VFS: (CONNECTION), [SIDE]: no process has it open any more. */
export const INET_CLOSE = 0x611;
/** From VFS: (CONNECTION), [SIDE]: nobody accepts. */
export const INET_REFUSE = 0x612;
/** From VFS: (CONNECTION), [SIDE]: one of its two ends is lost. */
export const INET_RESET = 0x613;

/** To VFS: (CONNECTION), [SIDE]: the end is here now. */
export const INET_PLACED = 0x620;
/** To VFS: (CONNECTION), [ADDRESS], [PORT] of a host that has connected to the DRVM's port [TO_PORT]. */
export const INET_CALLED = 0x621;
/** To VFS, whenever the primary has changed: data, the keys (keyOf) of all ends here that processes have, a double each. */
export const INET_ENDS = 0x622;

/** The kinds that system tasks may send to each other. */
export const BETWEEN_TASKS: ReadonlySet<number> = new Set([
  INET_SEGMENT,
  INET_FETCH,
  INET_ADOPT,
  INET_WAKE,
  INET_GONE,
  INET_WATCH,
  INET_RESTARTED,
]);

export const CONNECTION = 1;
export const SIDE = 4;
export const PLACE = 5;
export const OPEN_FLAGS = 6;
export const TO_PORT = 6;
export const ADDRESS = 7;
export const PORT = 8;

export const OPEN_NONBLOCK = 1;
export const OPEN_DIAL = 2;
/** It is an end of a pipe; the data is what has been written to it. */
export const OPEN_PIPE = 4;

/** One number for an end. */
export const keyOf = (connection: number, side: number): number => connection * 2 + side;
