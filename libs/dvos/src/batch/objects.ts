import { DrvsError } from '@drvs/contracts';
import { DS, EINVAL, ENOENT, ENOSPC, ENOSYS, Message, NOTIFY_MESSAGE, OK } from '@drvs/drvmm-core';
import { DS_DELETE, DS_PUBLISH, DS_RETRIEVE } from '../abi/ds-calls.js';
import type { Server, ServerPort } from '../abi/server.js';
import type { VfsControl } from '../storage/vfs/control.js';

const VALUE_BYTES_MOST = 65_536;

/**
 * The objects that all jobs share, by the calls of DS: a name is the path of a file, which users see too. What a job has
 * published stays when the DRVM is stopped.
 */
export class ObjectServer implements Server {
  readonly endpoint = DS;
  readonly #answer = new Message();

  constructor(
    private readonly port: ServerPort,
    private readonly files: VfsControl,
  ) {}

  onMessage({ source, type, words }: Message, data: Uint8Array): void {
    if (type === NOTIFY_MESSAGE) return;
    this.#answer.clear();
    let ride: Uint8Array | undefined;
    const nameBytes = type === DS_PUBLISH ? words[2]! : data.length;
    const path = `/${Buffer.from(data.subarray(0, nameBytes)).toString().replace(/^\/+/, '')}`;
    try {
      if (type === DS_RETRIEVE) {
        ride = this.files.readWhole(path, VALUE_BYTES_MOST);
        this.#answer.type = ride.length;
      } else if (type === DS_PUBLISH) {
        this.files.writeFile(path, data.subarray(nameBytes), { truncate: true, parents: true });
        this.#answer.type = 1;
      } else if (type === DS_DELETE) {
        this.files.remove(path);
        this.#answer.type = OK;
      } else this.#answer.type = ENOSYS;
    } catch (error) {
      const { code } = DrvsError.from(error);
      this.#answer.type = code === 'NotFound' ? ENOENT : code === 'InsufficientResources' ? ENOSPC : EINVAL;
    }
    this.port.reply(source, this.#answer, ride);
  }
}
