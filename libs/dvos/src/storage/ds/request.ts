import { type Endpoint, Message } from '@drvs/drvmm-core';
import type { ServerPort } from '../../abi/server.js';

export const NAME_BYTES_MOST = 255;

/** A call about a named object. It owns its bytes, so it can be kept while its caller waits. */
export interface NamedRequest {
  readonly message: Message;
  /** The name's bytes, then the value's. */
  readonly data: Uint8Array;
  readonly name: string;
  readonly value: Uint8Array;
}

/** A family of calls that DS serves beside its names and values. */
export abstract class NamedService {
  /** Calls that this instance has taken and not answered. The next instance is asked them again. */
  protected readonly waiting = new Map<Endpoint, NamedRequest>();

  constructor(protected readonly port: ServerPort) {}

  /** Answers through the port, now or later. */
  abstract serve(request: NamedRequest): void;
  /** A signal has come for the process: if it waits, it gets EINTR. */
  abstract interrupt(endpoint: Endpoint): void;
  /** The process has ended. */
  abstract detach(endpoint: Endpoint): void;

  cancel(endpoint: Endpoint): void {
    this.waiting.delete(endpoint);
  }

  putBackWaiting(): void {
    for (const [caller, { message, data }] of this.waiting) this.port.putBack(caller, message, data);
    this.waiting.clear();
  }
}

/** @returns null unless the data begins with a name of as many bytes as word 2 says */
export function namedRequest(original: Message, bytes: Uint8Array): NamedRequest | null {
  const length = original.words[2]!;
  const name = nameOf(bytes, length);
  if (name === null) return null;
  const message = new Message();
  message.copyFrom(original);
  const data = new Uint8Array(bytes);
  return { message, data, name, value: data.subarray(length) };
}

/** The first `length` bytes as a name; null when they are none. */
export function nameOf(bytes: Uint8Array, length = bytes.length): string | null {
  const fits = length > 0 && length <= Math.min(NAME_BYTES_MOST, bytes.length);
  return fits ? textOf(bytes.subarray(0, length)) : null;
}

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Null for what is no text. */
export function textOf(bytes: Uint8Array): string | null {
  try {
    const text = decoder.decode(bytes);
    return text.includes('\0') ? null : text;
  } catch {
    return null;
  }
}
