// Message passing as in MINIX: by rendezvous between endpoints, on any nodes. `errno` tells why a call has failed.
import * as dvos from "./calls";
import { fromStatus } from "./errors";

export { endpoint } from "./calls";

/** As the source of `receive`. */
export const ANY: i32 = 0x1face;

export class Message {
  private words: Int32Array = new Int32Array(16);

  /** Written by the kernel. */
  get source(): i32 {
    return this.words[0];
  }

  get type(): i32 {
    return this.words[1];
  }

  set type(type: i32) {
    this.words[1] = type;
  }

  /** Fourteen words. */
  get payload(): Int32Array {
    return this.words.subarray(2);
  }

  /** Returns when it has been received. */
  send(to: i32): bool {
    return fromStatus(dvos.send(to, this.words.dataStart)) >= 0;
  }

  receive(source: i32 = ANY): bool {
    return fromStatus(dvos.receive(source, this.words.dataStart)) >= 0;
  }

  /** Sends it, and makes it the answer. */
  sendrec(to: i32): bool {
    return fromStatus(dvos.sendrec(to, this.words.dataStart)) >= 0;
  }
}
