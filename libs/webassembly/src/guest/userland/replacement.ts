// How editors save: into a new file that then takes the place of the old one, so that a full disk loses nothing.
import { errno, succeeded } from "dvos/errors";
import { close, EXCLUSIVE, open, removeFile, rename, REPLACE } from "dvos/files";
import { Output } from "dvos/output";
import { copyOwnership } from "./changes";
import { withRandom } from "./names";

export class Replacement {
  private constructor(private path: string, private part: string, readonly output: Output) {}

  /** With the owner and mode of the file at `path`. Null, with `errno`, when it cannot be made. */
  static of(path: string): Replacement | null {
    const part = withRandom(path + ".XXXXXX", 6);
    const output = new Output(open(part, REPLACE | EXCLUSIVE));
    if (output.fd < 0) return null;
    output.endsOnError = false;
    copyOwnership(path, part);
    return new Replacement(path, part, output);
  }

  /** With a `suffix`, the former file is kept under that. @returns false, with `errno`, when nothing was replaced */
  commit(suffix: string = ""): bool {
    this.output.flush();
    if (succeeded(this.output.error) && (suffix == "" || rename(this.path, this.path + suffix)) && rename(this.part, this.path)) {
      close(this.output.fd);
      return true;
    }
    const error = errno;
    this.abandon();
    return succeeded(error);
  }

  abandon(): void {
    close(this.output.fd);
    removeFile(this.part);
  }
}
