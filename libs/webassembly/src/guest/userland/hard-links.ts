// Files with several names, which cp -a, du and tar take once.
import { Status } from "dvos/files";

export class HardLinks {
  private names: Map<string, string> = new Map();

  /** The name that the file was first given here; null when `name` is that one. */
  earlierName(file: Status, name: string): string | null {
    if (file.isDirectory || file.links < 2) return null;
    const key = file.device.toString() + ":" + file.inode.toString();
    if (!this.names.has(key)) this.names.set(key, name);
    return this.names.get(key) == name ? null : this.names.get(key);
  }
}
