import type { ResumableChannel } from '../init/resumable-channel.js';
import type { Task } from '../primary/task.js';

interface Stream {
  readonly channel: ResumableChannel;
  readonly task: Task;
  readonly uid: number | undefined;
}

/** The connections of SSH, applications and forwarded ports. Each outlasts its task, so that its last bytes can be read. */
export class StreamTable {
  readonly #streams = new Map<ResumableChannel, Stream>();
  readonly #byName = new Map<string, ResumableChannel>();

  /** @param tasks with the connections that a former primary has opened */
  constructor(tasks: readonly Task[]) {
    for (const task of tasks)
      for (const channel of task.session.connections.resumable) this.add(channel, task);
  }

  get count(): number {
    return this.#streams.size;
  }

  all(): Stream[] {
    return [...this.#streams.values()];
  }

  find(name: string): ResumableChannel | undefined {
    return this.#byName.get(name);
  }

  /** Undefined once the task has ended or restarted. */
  taskOf(channel: ResumableChannel): Task | undefined {
    const task = this.#streams.get(channel)?.task;
    return task?.session.connections.resumable.includes(channel) ? task : undefined;
  }

  add(channel: ResumableChannel, task: Task): void {
    this.#streams.set(channel, { channel, task, uid: task.uid });
    this.#byName.set(channel.state.name, channel);
  }

  close(channel: ResumableChannel): void {
    channel.close();
    this.#streams.delete(channel);
    if (this.find(channel.state.name) === channel) this.#byName.delete(channel.state.name);
  }
}
