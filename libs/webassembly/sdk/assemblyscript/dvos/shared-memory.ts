// Shared memory objects: a store is seen by another process after `publish` here and then `refresh` there.
import { cloexec, msync } from "./calls";
import { fromStatus, succeeded } from "./errors";
import { close, CREATE, open, READ, removeFile, WRITE } from "./files";
import { fd_allocate } from "./wasi";

const FOLDER = "/dev/shm/";
const PUBLISH: i32 = 1;
const REFRESH: i32 = 2;

export class SharedMemory {
  private constructor(private fd: i32, readonly buffer: ArrayBuffer, private twin: ArrayBuffer) {}

  /** Maps the first `size` bytes of the object, which is made or lengthened with zeros as needed. Null, with `errno`, when that fails. */
  static open(name: string, size: i32): SharedMemory | null {
    const fd = open(FOLDER + name, READ | WRITE | CREATE);
    if (fd < 0) return null;
    cloexec(fd, 1);
    const object = new SharedMemory(fd, new ArrayBuffer(size), new ArrayBuffer(size));
    if (succeeded(fd_allocate(fd, 0, size)) && object.refresh()) return object;
    close(fd);
    return null;
  }

  /** Who has it open keeps it. */
  static unlink(name: string): bool {
    return removeFile(FOLDER + name);
  }

  /** Writes the bytes that this process has changed to the object. */
  publish(): bool {
    return this.synchronize(PUBLISH);
  }

  /** Takes in what others have published. */
  refresh(): bool {
    return this.synchronize(REFRESH);
  }

  /** Publishes first. @returns whether that has succeeded */
  close(): bool {
    const isPublished = this.publish();
    close(this.fd);
    this.fd = -1;
    return isPublished;
  }

  private synchronize(flags: i32): bool {
    return fromStatus(msync(this.fd, 0, changetype<usize>(this.buffer), changetype<usize>(this.twin), this.buffer.byteLength, flags)) >= 0;
  }
}
