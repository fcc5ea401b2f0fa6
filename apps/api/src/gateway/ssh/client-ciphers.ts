/**
 * The ciphers that a client knows, read ahead of the server's own offer. SSH takes the client's first choice among
 * those that the server offers, so the server can steer the choice only by offering less.
 */
import type { Socket } from 'node:net';

/** Only OpenSSH is known to send its offer without waiting for the server's. */
const OPENSSH = 'SSH-2.0-OpenSSH_';
const SSH_MSG_KEXINIT = 20;
/** Offsets in that packet: after its length and the length of its padding, and after its type and a cookie. */
const AT = { type: 5, lists: 22 };
/** OpenSSH's version and offer take less than 2 KiB. */
const MAX_BYTES = 16_384;
const MAX_WAIT_MS = 2_000;

/**
 * @param bytes the first of a connection
 * @returns the ciphers that the client offers in both directions; none if it is not OpenSSH, or its offer is malformed;
 * undefined if more bytes are needed
 */
export function ciphersOf(bytes: Buffer): string[] | undefined {
  if (!OPENSSH.startsWith(bytes.toString('latin1', 0, OPENSSH.length)) || bytes.length > MAX_BYTES) return [];
  const start = bytes.indexOf('\n') + 1;
  if (start === 0 || bytes.length < start + AT.lists) return undefined;
  if (bytes[start + AT.type] !== SSH_MSG_KEXINIT) return [];
  const lists: string[][] = [];
  for (let at = start + AT.lists; lists.length < 4;) {
    if (bytes.length < at + 4) return undefined;
    const end = at + 4 + bytes.readUInt32BE(at);
    if (end > MAX_BYTES) return [];
    if (bytes.length < end) return undefined;
    lists.push(bytes.toString('latin1', at + 4, end).split(','));
    at = end;
  }
  const [, , sent = [], received = []] = lists;
  return sent.filter((cipher) => received.includes(cipher));
}

/** Leaves the socket paused, with all its bytes still to be read. */
export function peekCiphers(socket: Socket): Promise<string[]> {
  const { promise, resolve } = Promise.withResolvers<string[]>();
  let bytes: Buffer = Buffer.alloc(0);
  const finish = (ciphers: string[] = []): void => {
    clearTimeout(timer);
    socket.pause().off('data', read);
    if (socket.readable) socket.unshift(bytes);
    resolve(ciphers);
  };
  const read = (chunk: Buffer): void => {
    bytes = Buffer.concat([bytes, chunk]);
    const ciphers = ciphersOf(bytes);
    if (ciphers !== undefined) finish(ciphers);
  };
  const timer = setTimeout(finish, MAX_WAIT_MS).unref();
  socket.on('data', read);
  return promise;
}
