import { closeSync, existsSync, fchmodSync, fstatSync, openSync, readFileSync, writeSync } from 'node:fs';
import { BASE_TASK_SLOTS, MAX_SERVICES, MAX_TASKS, type TaskIdentity, taskAddress } from '@drvs/contracts';

const LINE_BYTES = 32;
const line = (text: string): string => `${text.padEnd(LINE_BYTES - 1)}\n`;
const HEADER = line('127.0.0.1 localhost') + line('::1 localhost');
/** The longest address and name fit. */
const SERVICE_LINE_BYTES = 48;

/** Where the lines of the slots end, and those of the services begin. */
const endOfSlots = (fileBytes: number): number =>
  HEADER.length +
  LINE_BYTES * (fileBytes < HEADER.length + LINE_BYTES * MAX_TASKS ? BASE_TASK_SLOTS : MAX_TASKS);

/**
 * Adds `task-<pid>` to the `/etc/hosts` that all tasks of a slice share. A bound file cannot be replaced, and a task
 * that has it open can be restored only beside one of the same size. So each slot has a line, overwritten in place.
 * The file grows once, when the DRVM first needs more than the base slots.
 */
export function nameTasks(path: string, tasks: readonly TaskIdentity[]): void {
  const isNew = !existsSync(path);
  const fd = openSync(path, isNew ? 'wx' : 'r+');
  try {
    if (isNew) {
      fchmodSync(fd, 0o644);
      writeSync(fd, HEADER + line('').repeat(BASE_TASK_SLOTS));
    }
    if (tasks.some(({ slot }) => slot >= BASE_TASK_SLOTS)) {
      const end = endOfSlots(fstatSync(fd).size);
      const added = line('').repeat(MAX_TASKS - (end - HEADER.length) / LINE_BYTES);
      if (added !== '') writeSync(fd, added + readFileSync(path, 'latin1').slice(end), end);
    }
    for (const { pid, slot } of tasks) {
      const text = line(`${taskAddress(slot)} task-${pid}`);
      if (text.length === LINE_BYTES) writeSync(fd, text, HEADER.length + slot * LINE_BYTES);
    }
  } finally {
    closeSync(fd);
  }
}

/** Gives the running services their names, after `nameTasks` has created the file. It grows once, at the DRVM's first service. */
export function nameServices(
  path: string,
  tasks: readonly { pid: number; slot: number; service?: string }[],
): void {
  // The route of a service's former run may still be there.
  const services = new Map(
    tasks
      .filter(({ service }) => service !== undefined)
      .sort((a, b) => a.pid - b.pid)
      .map(({ service, slot }) => [service, `${taskAddress(slot)} ${service}`]),
  );
  const fd = openSync(path, 'r+');
  try {
    const { size } = fstatSync(fd);
    if (services.size === 0 && size === endOfSlots(size)) return;
    const texts = [...services.values()];
    const lines = Array.from(
      { length: MAX_SERVICES },
      (_, index) => `${(texts[index] ?? '').padEnd(SERVICE_LINE_BYTES - 1)}\n`,
    );
    writeSync(fd, lines.join(''), endOfSlots(size));
  } finally {
    closeSync(fd);
  }
}
