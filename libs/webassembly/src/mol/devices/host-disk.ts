import { constants } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { type BlockDevice, EIO, ENODEV, OK } from '@drvs/drvmm-core';
import { statusOf } from './host-statuses.js';

const { O_RDONLY, O_RDWR } = constants;

/**
 * A disk of this host, or an image in a file. Where it may not be written it is opened for reading.
 * @param sizeBytes what is offered of it.
 * @returns a negative status when it cannot be opened.
 */
export async function openHostDisk(path: string, sizeBytes: number): Promise<BlockDevice | number> {
  let file: FileHandle;
  try {
    file = await open(path, O_RDWR).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'EACCES' && error.code !== 'EROFS') throw error;
      return open(path, O_RDONLY);
    });
  } catch (error) {
    return statusOf(error as NodeJS.ErrnoException);
  }
  // Asked of the open file, not of the path, behind which there may be another one by then.
  const stat = await file.stat();
  if (stat.isBlockDevice() || (stat.isFile() && stat.size >= sizeBytes)) return new HostDisk(file, sizeBytes);
  await file.close();
  return ENODEV;
}

class HostDisk implements BlockDevice {
  constructor(
    private readonly file: FileHandle,
    readonly sizeBytes: number,
  ) {}

  read(offset: number, into: Uint8Array): Promise<number> {
    return whole(
      into,
      async (rest, done) => (await this.file.read(rest, 0, rest.length, offset + done)).bytesRead,
    );
  }

  write(offset: number, bytes: Uint8Array): Promise<number> {
    return whole(
      bytes,
      async (rest, done) => (await this.file.write(rest, 0, rest.length, offset + done)).bytesWritten,
    );
  }

  async flush(): Promise<number> {
    try {
      await this.file.datasync();
      return OK;
    } catch (error) {
      return statusOf(error as NodeJS.ErrnoException);
    }
  }

  async close(): Promise<void> {
    try {
      await this.file.close();
    } catch (error) {
      console.error(`closing a disk: ${(error as Error).message}`);
    }
  }
}

/** The host may take or give less than all at once. */
async function whole(
  bytes: Uint8Array,
  some: (rest: Uint8Array, done: number) => Promise<number>,
): Promise<number> {
  try {
    for (let done = 0; done < bytes.length;) {
      const count = await some(bytes.subarray(done), done);
      if (count === 0) return EIO;
      done += count;
    }
    return OK;
  } catch (error) {
    return statusOf(error as NodeJS.ErrnoException);
  }
}
