import {
  chmodSync,
  closeSync,
  createReadStream,
  createWriteStream,
  existsSync,
  linkSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';

/** More than the first entry of any table that `readStart` is used for. */
const START_BYTES = 8_192;

/** The small files of a checkpoint. Edits for a restore start from the saved version, so a restarted agent can repeat them. */
export class CheckpointImages {
  constructor(private readonly folder: string) {}

  /** The file as it was saved. CRIU writes no file for an empty table. */
  read(name: string): Buffer {
    const path = [`${name}.saved`, name].map((each) => join(this.folder, each)).find(existsSync);
    return path === undefined ? Buffer.alloc(0) : readFileSync(path);
  }

  /** One file for each namespace, whose number is in its name. The task's is first, since its containers have higher numbers. */
  filesOfNamespaces(table: 'mountpoints' | 'timens'): string[] {
    const pattern = new RegExp(`^${table}-\\d+\\.img$`);
    return readdirSync(this.folder)
      .filter((each) => pattern.test(each))
      .sort((a, b) => a.length - b.length || (a < b ? -1 : 1));
  }

  /** The table of the task's own namespace. */
  readOfNamespace(table: 'mountpoints' | 'timens'): Buffer {
    const [name] = this.filesOfNamespaces(table);
    return name === undefined ? Buffer.alloc(0) : this.read(name);
  }

  /** The beginning of a file that may be large. */
  readStart(name: string): Buffer {
    const [path, start] = [join(this.folder, name), Buffer.alloc(START_BYTES)];
    if (!existsSync(path)) return Buffer.alloc(0);
    const fd = openSync(path, 'r');
    try {
      return start.subarray(0, readSync(fd, start));
    } finally {
      closeSync(fd);
    }
  }

  readJson(name: string): unknown {
    const text = this.read(name).toString();
    return text === '' ? undefined : JSON.parse(text);
  }

  /** Replaces the file and not its contents, which a trial shares with its checkpoint. */
  write(name: string, contents: string | Buffer): void {
    const path = join(this.folder, name);
    writeFileSync(`${path}.part`, contents);
    chmodSync(`${path}.part`, 0o644);
    renameSync(`${path}.part`, path);
  }

  /** Writes `header`, and then the contents of the file at `source`. */
  async writeWithFile(name: string, header: Buffer, source: string): Promise<void> {
    this.write(name, header);
    await pipeline(
      createReadStream(source, { highWaterMark: 1_048_576 }),
      createWriteStream(join(this.folder, name), { flags: 'a' }),
    );
  }

  pathOf(name: string): string {
    return join(this.folder, name);
  }

  bytesOf(name: string): number {
    return statSync(this.pathOf(name)).size;
  }

  isOverridden(name: string): boolean {
    return existsSync(join(this.folder, `${name}.saved`));
  }

  /** Gives CRIU other contents than `read` returns. */
  override(name: string, contents: Buffer): void {
    const path = join(this.folder, name);
    if (existsSync(path) && !this.isOverridden(name)) linkSync(path, `${path}.saved`);
    this.write(name, contents);
  }
}
