import { Transform, type TransformCallback } from 'node:stream';
import { DrvsError } from '@drvs/contracts';

const SSH_FXP_WRITE = 6;
/** Offsets in a write request: its length, type, id, and a handle, which has four bytes in OpenSSH's server. */
const AT = { type: 4, handle: 13, afterHandle: 17 };
/** A long upload reserves this much in one call. */
const MAX_AHEAD_BYTES = 8 * 1_048_576;

/**
 * Applies the DRVM's disk limit to an SFTP client's requests, for pools without quotas. A write that does not fit is passed on
 * with an invalid handle. The server then refuses it in its turn, and the session can still download and remove files.
 */
export class UploadLimit extends Transform {
  /** The incomplete header of the next request. */
  #header: Buffer = Buffer.alloc(0);
  /** Bytes of the current request that have not arrived yet. */
  #pendingBytes = 0;
  #reservedBytes = 0;
  #aheadBytes = 0;
  /** Writes that directly follow a refused one are refused too, so that they leave no hole in the file. */
  #isRefusing = false;

  constructor(
    private readonly reserve: (bytes: number) => Promise<void>,
    private readonly onRefusal: (error: DrvsError) => void,
  ) {
    super();
  }

  override _transform(chunk: Buffer, _encoding: string, done: TransformCallback): void {
    this.#filter(chunk).then((bytes) => done(null, bytes.length > 0 ? bytes : undefined), done);
  }

  async #filter(chunk: Buffer): Promise<Buffer> {
    const bytes = this.#header.length === 0 ? chunk : Buffer.concat([this.#header, chunk]);
    let start = this.#pendingBytes;
    while (start + AT.type < bytes.length) {
      const length = 4 + bytes.readUInt32BE(start);
      if (bytes[start + AT.type] !== SSH_FXP_WRITE || length < AT.afterHandle) this.#isRefusing = false;
      else if (start + AT.afterHandle > bytes.length) break;
      else if (!(await this.#admits(length))) bytes.writeInt32BE(-1, start + AT.handle);
      start += length;
    }
    this.#pendingBytes = Math.max(0, start - bytes.length);
    this.#header = bytes.subarray(start);
    return bytes.subarray(0, start);
  }

  async #admits(bytes: number): Promise<boolean> {
    while (!this.#isRefusing && this.#reservedBytes < bytes) {
      const wanted = bytes + this.#aheadBytes;
      try {
        await this.reserve(wanted);
        this.#reservedBytes += wanted;
        this.#aheadBytes = Math.min(2 * wanted, MAX_AHEAD_BYTES);
      } catch (error) {
        if (!(error instanceof DrvsError && error.code === 'InsufficientResources')) throw error;
        this.#isRefusing = this.#aheadBytes === 0;
        this.#aheadBytes = 0;
        if (this.#isRefusing) this.onRefusal(error);
      }
    }
    if (!this.#isRefusing) this.#reservedBytes -= bytes;
    return !this.#isRefusing;
  }
}
