/** A descriptor whose file may be read from the client cache. */
export interface CachedDescriptor {
  readonly inode: number;
  /** Null: it is shared with other descriptors, so that VFS alone moves it. */
  position: number | null;
  /** The position has not been sent to VFS yet. */
  hasMoved: boolean;
}

export type PackedDescriptors = readonly (readonly [fd: number, CachedDescriptor])[];

/** What one process knows of its descriptors without asking VFS. The entries migrate with it. */
export class CachedDescriptors extends Map<number, CachedDescriptor> {
  /** When its present request left, by this node's clock. Null: a lease in the reply is not to be believed. */
  askedAt: number | null = null;
}
