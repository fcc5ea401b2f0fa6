import { DrvsError } from '@drvs/contracts';
import { DS, EINVAL, ENOENT, ENOSPC, ENOSYS, Message, NOTIFY_MESSAGE, OK } from '@drvs/drvmm-core';
import { DS_DELETE, DS_PUBLISH, DS_RETRIEVE } from '../abi/ds-calls.js';
import type { Server, ServerPort } from '../abi/server.js';
import type { VfsControl } from '../storage/vfs/control.js';

const MAX_VALUE_BYTES = 65_536;

/**
 * The objects that all jobs share, by the calls of DS: a name is the path of a file, which users see too. What a job has
 * published stays when the DRVM is stopped.
 */
export class ObjectServer implements Server {
  readonly endpoint = DS;
  readonly #reply = new Message();

  constructor(
    private readonly port: ServerPort,
    private readonly files: VfsControl,
  ) {}

  onMessage({ source, type, words }: Message, data: Uint8Array): void {
    if (type === NOTIFY_MESSAGE) return;
    this.#reply.clear();
    let ride: Uint8Array | undefined;
    const nameBytes = type === DS_PUBLISH ? words[2]! : data.length;
    const path = `/${Buffer.from(data.subarray(0, nameBytes)).toString().replace(/^\/+/, '')}`;
    try {
      if (type === DS_RETRIEVE) {
        ride = this.files.readWhole(path, MAX_VALUE_BYTES);
        this.#reply.type = ride.length;
      } else if (type === DS_PUBLISH) {
        this.files.writeFile(path, data.subarray(nameBytes), { truncate: true, parents: true });
        this.#reply.type = 1;
      } else if (type === DS_DELETE) {
        this.files.remove(path);
        this.#reply.type = OK;
      } else this.#reply.type = ENOSYS;
    } catch (error) {
      const { code } = DrvsError.from(error);
      this.#reply.type = code === 'NotFound' ? ENOENT : code === 'InsufficientResources' ? ENOSPC : EINVAL;
    }
    this.port.reply(source, this.#reply, ride);
  }
}
