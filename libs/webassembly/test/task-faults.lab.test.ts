import { join } from 'node:path';
import { World } from '@drvs/drvmm-core';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Drvm } from '../../../test/conformance/drvm.js';
import { cCompiler, moduleOfC } from '../../../test/support/c-program.js';
import { scaled } from '../../../test/support/lab.js';
import { Nodes } from '../src/mol/nodes/nodes.js';
import { Balancer } from '../src/mol/servers/sched/balancer.js';
import { StreamEnd } from '../src/sockets/stream-end.js';
import { Streams } from '../src/sockets/streams.js';
import { assemble } from './programs.js';

/** Of each kind in each task. `FAULTS=200 ./drvs test --lab -- libs/webassembly/test/task-faults` tells what docs/internals/faults.md says. */
const FAULTS = Number(process.env.FAULTS ?? scaled({ ci: 2, lab: 50 }));
const TIMEOUT_MS = Math.max(120_000, FAULTS * 5_000);
const SPIN = '(module (memory (export "memory") 1) (func (export "_start") (loop $ever (br $ever))))';

const compiler = await cCompiler();
const { random } = new World(7, 0, 0);
const log = console.error;
let drvm: Drvm;
let disarm = () => {};

beforeAll(async () => {
  console.error = () => {};
  drvm = await Drvm.start({
    nodes: 2,
    lostAfterMs: 60_000,
    supervision: { beatMs: 20, failuresMost: Number.POSITIVE_INFINITY },
  });
}, 60_000);

afterAll(() => {
  disarm();
  console.error = log;
  return drvm?.stop();
});

/** Has `fault` done in the place of one call of the method, on whichever node, after `after` others. */
function inject<T extends object>(
  prototype: T,
  method: keyof T,
  fault: (work: () => unknown, self: T) => unknown,
  after = 0,
): Promise<void> {
  const sound = prototype[method] as (...args: unknown[]) => unknown;
  let left = after;
  disarm = () => void Reflect.set(prototype, method, sound);
  return new Promise((resolve) => {
    Reflect.set(prototype, method, function (this: T, ...args: unknown[]) {
      const work = () => sound.apply(this, args);
      if (left-- > 0) return work();
      disarm();
      resolve();
      return fault(work, this);
    });
  });
}

function crash(): never {
  throw new TypeError('a fault was injected');
}

function crashAfter(work: () => unknown): never {
  work();
  crash();
}

/** Overwrites a field of the object, or of the first row of one of its maps. `#` ones cannot be reached. */
function corrupt(work: () => unknown, object: object): unknown {
  const rows = Object.values(object).flatMap((value) =>
    value instanceof Map ? [...value.values()].slice(0, 1) : [],
  );
  const [target, key] = random.pick(
    [object, ...rows].flatMap((each) => Object.keys(each).map((name) => [each, name])),
  );
  Reflect.set(target, key, random.pick([Number.NaN, null, -1, 'garbage', undefined]));
  return work();
}

/** By kind: the fault, and the reason that the restart must name; null: it may go unnoticed. */
type Faults = Record<string, [() => Promise<void>, RegExp | null]>;

/** @param recover waits until the task is seen to work, and returns what has come of the fault for programs */
async function suffer(task: string, faults: Faults, recover: () => Promise<string>): Promise<void> {
  const results: string[] = [];
  const restarts = () =>
    drvm.events.filter(({ kind, text }) => kind === 'server.restarted' && text.startsWith(task));
  for (let round = 0; round < FAULTS; round++) {
    for (const [kind, [fault, reason]] of Object.entries(faults)) {
      drvm.events.length = 0;
      await fault();
      if (reason !== null) await drvm.until(() => restarts().some(({ text }) => reason.test(text)));
      const outcome = await recover();
      expect(drvm.events.filter(({ text }) => /^(PM|VFS) was restarted/.test(text))).toEqual([]);
      results.push(`${task}, ${kind}: ${restarts().length > 0 ? 'restarted' : 'unnoticed'}, ${outcome}`);
    }
  }
  expect(await drvm.runScript('service')).toMatch(new RegExp(`^${task}\\S* +[1-9]\\d*  it`, 'm'));
  if (process.env.FAULTS === undefined) return;
  for (const [result, { length }] of Map.groupBy(results.sort(), String))
    process.stderr.write(`${length} ${result}\n`);
}

(compiler === null ? test.skip : test)(
  'INET begins anew: connections fail cleanly on both sides, and the same programs connect again',
  async () => {
    await drvm.upload(
      '/bin/echoes',
      await moduleOfC(compiler!, ['-O1', join(import.meta.dirname, 'dvos/echo.c')]),
    );
    const { pid } = await drvm.call('process.start', { program: '/bin/echoes', node: 'node1' });
    let printed = '';
    const output = drvm.call(
      'process.output',
      { pid, follow: true },
      { onChunk: (_params, body) => (printed += Buffer.from(body)) },
    );
    const recover = async () => {
      const { length } = printed;
      await drvm.until(() => {
        expect(drvm.events.filter(({ kind }) => kind === 'process.exited')).toEqual([]);
        expect(printed).toMatch(/^[.r]*$/);
        return printed.slice(length).endsWith('....');
      });
      const outcome = printed.includes('r') ? 'a connection fails' : 'goes on';
      printed = '';
      return outcome;
    };
    await recover();
    // At any moment of a connection's life.
    const moment = () => random.below(14);
    const atMessage = (fault: (work: () => unknown, streams: Streams) => unknown) => () =>
      inject(
        Streams.prototype,
        random.pick(['receive', 'receive', 'open', 'close'] as const),
        fault,
        moment(),
      );
    const babble = (work: () => unknown, end: StreamEnd) => {
      const result = work();
      end.next = (segment) => {
        Reflect.deleteProperty(end, 'next');
        segment.offset = -777_777;
        return new Uint8Array(1);
      };
      return result;
    };
    await suffer(
      'INET',
      {
        crash: [atMessage(crash), /injected/],
        'crash afterwards': [atMessage(crashAfter), /injected/],
        hang: [
          atMessage((_work, streams) => void Reflect.set(streams, 'receive', () => {})),
          /did not respond/,
        ],
        nonsense: [() => inject(StreamEnd.prototype, 'take', babble, moment()), /invalid reply/],
        garbage: [() => inject(StreamEnd.prototype, 'take', corrupt, moment()), null],
      },
      recover,
    );
    await drvm.runScript('pkill echoes');
    await output;
  },
  TIMEOUT_MS,
);

test(
  'SCHED begins anew, harms no process, and balances afterwards',
  async () => {
    await drvm.upload('/bin/spin', assemble(SPIN));
    await drvm.runScript('sched on 9999; for i in 1 2 3; do on node1 spin & done');
    await drvm.until(async () => (await drvm.runScript('pgrep ^spin | wc -l', 'node2')) === '3');
    await drvm.runScript('for pid in $(pgrep ^spin); do taskset -p 1,2 $pid; done', 'node2');
    await drvm.limit(0, { cpuMilli: 100 });
    const places = async () => (await drvm.call('process.list', {})).map(({ node }) => node);
    const atStep = (fault: (work: () => unknown, balancer: Balancer) => unknown) => () =>
      inject(Balancer.prototype, 'step', fault);
    const [{ pid }] = await drvm.call('process.list', {});
    await suffer(
      'SCHED',
      {
        crash: [atStep(crash), /injected/],
        'crash afterwards': [atStep(crashAfter), /injected/],
        hang: [
          () =>
            inject(Nodes.prototype, 'responsive', () => [{ index: 0, systask: () => new Promise(() => {}) }]),
          /did not respond/,
        ],
        nonsense: [
          atStep(() => [
            {
              pid,
              from: 0,
              to: 1,
              gainMs: 9,
              costMs: 1,
              [random.pick(['pid', 'from', 'to', 'gainMs'])]: -777_777,
            },
          ]),
          /invalid reply/,
        ],
        garbage: [atStep(corrupt), null],
      },
      async () => {
        let load = 0;
        while (!(load > 0))
          await atStep((work, balancer) => {
            const moves = work();
            load = new Map(balancer.loads).get(0) ?? 0;
            return moves;
          })();
        expect(await places()).toEqual(['node1', 'node1', 'node1']);
        return 'goes on';
      },
    );
    await drvm.runScript('sched on 0', 'node2');
    await drvm.until(() => drvm.events.some(({ kind }) => kind === 'process.migrated'));
  },
  TIMEOUT_MS,
);
