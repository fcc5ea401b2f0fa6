/**
 * A disk: so many bytes, read and written at any place, each whole 512 bytes at once. What was written is on the medium
 * when a later `flush` has ended; until then it may be lost, in any order. Of calls in progress at the same place any
 * order may come about.
 */
export interface BlockDevice {
  readonly sizeBytes: number;
  /** Fills `into`, which lies within the disk. @returns OK, or a negative status. */
  read(offset: number, into: Uint8Array): Promise<number>;
  /** `bytes` lie within the disk, and stay as they are until it ends. @returns OK, or a negative status. */
  write(offset: number, bytes: Uint8Array): Promise<number>;
  /** @returns OK, or a negative status: then nobody knows what of the last writes is on the medium. */
  flush(): Promise<number>;
  /** After all else has ended. */
  close(): Promise<void>;
}
