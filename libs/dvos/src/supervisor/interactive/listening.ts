import type { Task } from '../primary/task.js';

export const isReachable = ({ state }: Task): boolean => state === 'running' || state === 'migrating';

/** A task that is moving responds afterwards. */
export async function isListening(task: Task, port: number): Promise<boolean> {
  const connection = isReachable(task) ? await task.session.connections.open('127.0.0.1', port) : null;
  connection?.destroy();
  return connection !== null;
}
