import { once } from 'node:events';
import type { FastifyReply } from 'fastify';

/** A response that is streamed with backpressure. Until it has begun, an error can still be sent. */
export class StreamedResponse {
  hasBegun = false;

  constructor(
    private readonly reply: FastifyReply,
    private readonly headers: Readonly<Record<string, string>>,
    private readonly signal: AbortSignal,
  ) {}

  begin(): void {
    if (this.hasBegun || this.signal.aborted) return;
    this.hasBegun = true;
    const { raw } = this.reply.hijack();
    for (const [name, value] of Object.entries(this.reply.getHeaders())) {
      if (value !== undefined) raw.setHeader(name, value);
    }
    // Without `Connection: close`: with it, fetch in some versions of Node takes a body that was broken off for a whole one.
    raw.writeHead(200, { 'cache-control': 'no-store', ...this.headers });
    raw.flushHeaders();
  }

  /** Resolves when more may be written. */
  async write(text: string): Promise<void> {
    this.signal.throwIfAborted();
    this.begin();
    if (!this.reply.raw.write(text)) await once(this.reply.raw, 'drain', { signal: this.signal });
  }

  end(): void {
    this.reply.raw.end();
  }

  /** The reader sees that the response is incomplete: the chunked body has no end. */
  breakOff(): void {
    this.reply.raw.destroy();
  }
}
