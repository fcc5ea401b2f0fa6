import { taskAddress } from '@drvs/contracts';
import type { GuestSystem } from '../guest-commands.js';
import type { Primary } from './primary.js';

export const guestSystem = (primary: Primary): GuestSystem => ({
  nodes() {
    const usable = primary.nodes.usable();
    return primary.peers.all().map(({ index, nodeName }) => {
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
  tasks: () => primary.rows(),
  addressOf: (pid) => taskAddress(primary.table.known(pid).slot),
  start: (request) =>
    primary.whileUnderWay(() =>
      primary.tasks.start({ ...request, user: primary.table.find(request.ppid)?.record.user }),
    ),
  wait: (pid, signal) => primary.tasks.wait(pid, signal),
  kill: async (pid, signal) => primary.tasks.kill(pid, signal),
});
