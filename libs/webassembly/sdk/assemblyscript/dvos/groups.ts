// Process groups: all members receive the same messages and views in the same order. `errno` tells why a call has failed.
import * as dvos from "./calls";
import { fromStatus } from "./errors";
import { Encoded } from "./text";

/** Of `join`: the first event is the state of an older member, if there is one. */
export const WITH_STATE: i32 = 1;
export { NO_WAIT } from "./locks";

export enum EventKind {
  Message = 1,
  View,
  /** To be answered by `giveState` before the next event is acted on. */
  StateWanted,
  State,
}

export class GroupEvent {
  /** `member` is the endpoint of the sender, or of who has joined or left. */
  constructor(readonly kind: EventKind, readonly member: i32, readonly view: i32, readonly data: ArrayBuffer) {}

  /** Of a view: endpoints, oldest first. */
  get members(): Int32Array {
    return Int32Array.wrap(this.data);
  }
}

const DATA_BYTES_MOST: i32 = 65536;

export class Group {
  private name: Encoded;
  private room: ArrayBuffer = new ArrayBuffer(DATA_BYTES_MOST);

  constructor(name: string) {
    this.name = new Encoded(name);
  }

  join(flags: i32 = 0): bool {
    return fromStatus(dvos.group_join(this.name.pointer, this.name.length, flags)) >= 0;
  }

  leave(): bool {
    return fromStatus(dvos.group_leave(this.name.pointer, this.name.length)) >= 0;
  }

  /** To all members, the caller too. EAGAIN: it has to receive first. */
  send(data: ArrayBuffer, flags: i32 = 0): bool {
    return fromStatus(dvos.group_send(this.name.pointer, this.name.length, changetype<usize>(data), data.byteLength, flags)) >= 0;
  }

  receive(flags: i32 = 0): GroupEvent | null {
    const event = memory.data(12, 4);
    const room = changetype<usize>(this.room);
    const length = fromStatus(dvos.group_receive(this.name.pointer, this.name.length, event, room, DATA_BYTES_MOST, flags));
    return length < 0 ? null : new GroupEvent(load<i32>(event), load<i32>(event, 4), load<i32>(event, 8), this.room.slice(0, length));
  }

  giveState(wanted: GroupEvent, state: ArrayBuffer): bool {
    return fromStatus(dvos.group_state(this.name.pointer, this.name.length, wanted.view, changetype<usize>(state), state.byteLength)) >= 0;
  }
}
