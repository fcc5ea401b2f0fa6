import type { DrvmMethods, ProcessMethods } from '@drvs/dvos/driver';
import { fileMethods } from '../../storage/files/file-methods.js';
import type { SwitchoverSource } from '../switchover/source.js';
import type { Primary } from './primary.js';
import type { PrimarySeat } from './seat.js';

/** `mol` has every capability but port forwarding and pooled files. */
export const molMethods = (
  { primary, storage }: PrimarySeat,
  switchover: SwitchoverSource,
): Required<
  Omit<
    DrvmMethods,
    | `${'port' | 'job' | 'guest' | 'stream' | 'application' | 'task' | 'account'}.${string}`
    | `process.${'authorize' | 'readOutput' | 'importOutput' | 'deleteOutput'}`
    | `${'crontab' | 'service'}.${string}`
    | 'file.setMode'
    | 'pool.usage'
    | 'system.suspend'
  >
> => ({
  ...processMethods(primary),
  ...primary.consoles.methods,
  ...fileMethods(storage.vfs),
  ...storage.archives.methods(storage.vfs),
  'process.input': (params, { body }) => primary.streams.input(params, body),
  'process.awaitInputRoom': ({ pid }, { signal }) =>
    primary.streams.awaitInputRoom(pid, signal).then(() => ({})),
  'process.migrate': (params) => primary.migrateTo(params),
  'memory.answer': ({ id, state }) => ({ isAwaited: primary.memoryRelief.answer(id, state) }),
  'device.move': ({ from, to }) => storage.vfs.moveDevice(from, to),
  'home.move': ({ to, requestKey }) => switchover.move(to, requestKey),
});

const processMethods = (primary: Primary): ProcessMethods => ({
  'process.start': (params) => primary.start(params),
  'process.list': () => primary.list(),
  'process.listEnded': ({ limit }) => primary.listEnded(limit),
  'process.kill': ({ pid, signal }) => primary.kill(pid, signal),
  'process.wait': ({ pid }, { signal }) => primary.wait(pid, signal),
  'process.output': (params, context) => primary.streams.output(params, context),
  'process.acknowledge'(params) {
    primary.streams.acknowledge(params);
    return {};
  },
  'process.detach'({ pid }) {
    primary.streams.detach(pid);
    return {};
  },
});
