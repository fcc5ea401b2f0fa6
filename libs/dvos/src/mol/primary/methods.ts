import type { ContainerMethod, ContainerMethods, RpcContext } from '@drvs/contracts';
import type { z } from 'zod';
import { isArchiveMethod } from '../../storage/backup/archives.js';
import { performOnFiles } from '../../storage/files/file-methods.js';
import type { HomeMoves, HomeSeat } from '../switchover/switchover.js';

/** Carries out a call about the whole DRVM, whose parameters are valid. */
export function performAtHome(
  { home, storage }: HomeSeat,
  moves: HomeMoves,
  method: ContainerMethod,
  params: unknown,
  context: RpcContext,
): unknown {
  const p = <M extends ContainerMethod>(_method: M) =>
    params as z.output<(typeof ContainerMethods)[M]['params']>;
  if (isArchiveMethod(method)) return storage.archives.perform(storage.vfs, method, params, context.body);
  switch (method) {
    case 'home.move':
      return moves.move(p(method).to, p(method).requestKey);
    case 'process.list':
      return home.list();
    case 'process.listEnded':
      return home.listEnded(p(method).limit);
    case 'process.start':
      return home.start(p(method));
    case 'process.kill':
      return home.kill(p(method).pid, p(method).signal);
    case 'process.wait':
      return home.wait(p(method).pid, context.signal);
    case 'process.output':
      return home.streams.output(p(method), context);
    case 'process.acknowledge':
      home.streams.acknowledge(p(method));
      return {};
    case 'process.input':
      return home.streams.input(p(method), context.body);
    case 'process.awaitInputRoom':
      return home.streams.awaitInputRoom(p(method).pid, context.signal).then(() => ({}));
    case 'process.detach':
      home.streams.detach(p(method).pid);
      return {};
    case 'process.migrate':
      return home.migrateTo(p(method));
    case 'console.open':
      return home.consoles.open(p(method));
    case 'console.list':
      return home.consoles.list();
    case 'console.attach':
      return home.consoles.attach(p(method), context);
    case 'console.input':
      return home.consoles.input(p(method).console, context.body);
    case 'console.resize':
      return home.consoles.resize(p(method));
    case 'console.close':
      return home.consoles.close(p(method).console);
    case 'device.move':
      return storage.vfs.moveDevice(p(method).from, p(method).to);
    default:
      return performOnFiles(storage.vfs, method, params, context.body);
  }
}
