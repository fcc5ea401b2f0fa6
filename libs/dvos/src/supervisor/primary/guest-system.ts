import { type ProcessRow, taskAddress } from '@drvs/contracts';
import type { GuestSystem } from '../guest-commands.js';
import type { Parts } from './parts.js';

export const guestSystem = (
  deps: Parts<'table' | 'nodes' | 'tasks' | 'launcher' | 'places' | 'whileUnderWay'>,
  rows: () => ProcessRow[],
): GuestSystem => ({
  nodes() {
    const usable = deps.nodes.usable();
    return deps.places.all().map(({ index, nodeName }) => {
      const node = usable.find((each) => each.index === index);
      return {
        name: nodeName,
        isUp: node !== undefined,
        isOpen: node?.isOpen ?? false,
        cpuMilli: node?.cpuMilli ?? 0,
        memoryMiB: Math.floor((node?.memoryLimitBytes ?? 0) / 2 ** 20),
      };
    });
  },
  tasks: rows,
  addressOf: (pid) => taskAddress(deps.table.known(pid).slot),
  start: (request) =>
    deps.whileUnderWay(() =>
      deps.launcher.start({ ...request, user: deps.table.find(request.ppid)?.record.user }),
    ),
  wait: (pid, signal) => deps.tasks.wait(pid, signal),
  kill: async (pid, signal) => deps.tasks.kill(pid, signal),
});
