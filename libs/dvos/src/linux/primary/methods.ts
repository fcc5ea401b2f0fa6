import type { DrvmMethods, OptionalMethods, ProcessMethods } from '../../driver/methods.js';
import { holdJobsForRestore, jobMethods } from './job-methods.js';
import type { Primary } from './primary.js';
import { measure } from './usage.js';

/** All but `home.move`, which replaces the primary. */
export const linuxMethods = (primary: Primary): Omit<DrvmMethods, 'home.move'> => ({
  ...primary.files.methods,
  ...primary.ports.methods,
  ...primary.interactive.methods,
  ...processMethods(primary),
  ...inputMethods(primary),
  ...primary.consoles.methods,
  ...jobMethods(primary),
  async 'archive.commitImport'(params, context) {
    await holdJobsForRestore(primary);
    return primary.files.methods['archive.commitImport'](params, context);
  },
  'pool.usage': async () => ({ usedBytes: await primary.files.usedBytes() }),
  'system.suspend': (params) => primary.suspension.suspend(params),
  'process.migrate': ({ pid, to, requestKey, mode }) => primary.migrations.migrate(pid, to, requestKey, mode),
});

const done = (_: unknown): Record<string, never> => ({});

const processMethods = (primary: Primary): ProcessMethods => ({
  async 'process.start'({ program, args, stdinPath, ...request }) {
    await primary.uploads.requireRoom();
    const { pid, record } = await primary.tasks.start({
      ...request,
      argv: [program, ...args],
      stdinPath: stdinPath ?? undefined,
    });
    return { pid, node: record.node };
  },
  'process.list': () => measure(primary).then(() => primary.rows()),
  'process.listEnded': ({ limit }) => primary.rows(primary.table.ended().slice(-limit).reverse()),
  'process.kill': ({ pid, signal }) => primary.tasks.kill(pid, signal),
  async 'process.wait'({ pid }, { signal }) {
    const task = primary.table.known(pid);
    await primary.tasks.wait(pid, signal);
    return primary.tasks.diagnosed(task, { isUrgent: true });
  },
  'process.output': (params, context) => primary.streams.output(params, context),
  'process.acknowledge': (params) => done(primary.streams.acknowledge(params)),
  'process.detach': ({ pid }) => done(primary.streams.detach(pid)),
});

const inputMethods = ({ streams }: Primary): OptionalMethods['streamedInput'] => ({
  'process.input': (params, { body }) => streams.input(params, body),
  'process.awaitInputRoom': ({ pid }, { signal }) => streams.awaitInputRoom(pid, signal).then(done),
});
