import { isNumber, type TraceFormat, type TraceJob } from './trace-format.js';
import type { TraceRow } from './trace-row.js';

/** Machines of the trace: 96 cores; their memory is not recorded, and assumed to be 4 GiB a core. */
const MACHINE_CORES = 96;
const MACHINE_MEMORY_MIB = MACHINE_CORES * 4096;
const MAX_INSTANCES = 100_000;
/** Samples are kept as means of this length. */
const SAMPLE_MS = 600_000;
const MAX_SAMPLES = 9 * 144;

/** An empty field is an incomplete record; a line that ends early is malformed. */
function requireColumn(row: TraceRow, index: number, name: string): void {
  if (row.fields.length <= index) throw row.fault(name, 'is missing');
}

/** Null for an empty field and for -1, the trace's mark of an invalid value. */
function measured(row: TraceRow, index: number, name: string): number | null {
  return Number(row.fields[index]) === -1 ? null : row.numberOrNull(index, name);
}

/** In a percentage, 101 marks an invalid value too. In hundredths of a core it is an ordinary one. */
function percent(row: TraceRow, index: number, name: string): number | null {
  const value = measured(row, index, name);
  if (value === null || value === 101) return null;
  if (value > 100) throw row.fault(name, `is ${value} %`);
  return value;
}

/**
 * `batch_instance.csv` of Alibaba's cluster-trace-v2018: instance, task, job, type, status, start and end in seconds,
 * machine, sequence number, their total, CPU average and maximum (100 = a core), memory average and maximum (percent).
 */
export const alibabaBatchInstance: TraceFormat = {
  name: 'alibaba-batch-instance',
  about: "batch_instance.csv of Alibaba's cluster-trace-v2018",
  matches: (fields) => fields.length === 14,
  parser: () => ({
    open: 0,
    row(row): TraceJob | null {
      requireColumn(row, 6, 'end_time');
      const fromMs = (measured(row, 5, 'start_time') ?? 0) * 1000;
      const untilMs = (measured(row, 6, 'end_time') ?? 0) * 1000;
      const average = measured(row, 10, 'cpu_avg');
      const max = measured(row, 11, 'cpu_max');
      const memory = percent(row, 13, 'mem_max') ?? percent(row, 12, 'mem_avg');
      // What had not begun or not ended has a time of 0.
      if (
        fromMs === 0 ||
        untilMs <= fromMs ||
        average === null ||
        max === null ||
        memory === null ||
        max === 0
      )
        return null;
      return {
        name: `${row.text(2, 'job_name')}/${row.text(0, 'instance_name')}`,
        fromMs,
        untilMs,
        cpuMilli: max * 10,
        memoryMiB: (memory / 100) * MACHINE_MEMORY_MIB,
        level: Math.min(1, average / max),
      };
    },
    end: () => [],
  }),
};

/**
 * `batch_task.csv` of Alibaba's cluster-trace-v2018: task, instances, job, type, status, start and end in seconds, CPU
 * planned (100 = a core) and memory planned (percent of a machine), both for one instance.
 */
export const alibabaBatchTask: TraceFormat = {
  name: 'alibaba-batch-task',
  about: "batch_task.csv of Alibaba's cluster-trace-v2018",
  matches: (fields) => fields.length === 9 && isNumber(fields[1]) && fields[2] !== '' && !isNumber(fields[2]),
  parser: () => ({
    open: 0,
    row(row): TraceJob | null {
      requireColumn(row, 6, 'end_time');
      const instances = measured(row, 1, 'instance_num') ?? 0;
      if (instances > MAX_INSTANCES) throw row.fault('instance_num', `is above ${MAX_INSTANCES}`);
      const fromMs = (measured(row, 5, 'start_time') ?? 0) * 1000;
      const untilMs = (measured(row, 6, 'end_time') ?? 0) * 1000;
      const cpu = measured(row, 7, 'plan_cpu');
      const memory = percent(row, 8, 'plan_mem');
      if (fromMs === 0 || untilMs <= fromMs || instances === 0 || cpu === null || memory === null)
        return null;
      return {
        name: `${row.text(2, 'job_name')}/${row.text(0, 'task_name')}`,
        fromMs,
        untilMs,
        cpuMilli: instances * cpu * 10,
        memoryMiB: instances * (memory / 100) * MACHINE_MEMORY_MIB,
        level: null,
      };
    },
    end: () => [],
  }),
};

/**
 * `machine_usage.csv` of Alibaba's cluster-trace-v2018: machine, time in seconds, CPU and memory in percent, and five
 * more. Each machine becomes a DRVM that wants there what the machine used; the lines of a machine may come in any order.
 */
export const alibabaMachineUsage: TraceFormat = {
  name: 'alibaba-machine-usage',
  about: "machine_usage.csv of Alibaba's cluster-trace-v2018",
  matches: (fields) =>
    fields.length === 9 && isNumber(fields[1]) && (fields[2] === '' || isNumber(fields[2])),
  parser() {
    const machines = new Map<
      string,
      { sums: Float32Array; counts: Uint16Array; first: number; last: number; memory: number }
    >();
    return {
      get open() {
        return machines.size;
      },
      row(row): null {
        const name = row.text(0, 'machine_id');
        const slot = Math.floor((row.number(1, 'time_stamp') * 1000) / SAMPLE_MS);
        const cpu = measured(row, 2, 'cpu_util_percent');
        if (slot >= MAX_SAMPLES) throw row.fault('time_stamp', 'is after the nine days of the trace');
        // Values out of 0 to 100 mark what could not be measured.
        if (cpu === null || cpu > 100) return null;
        const machine = machines.getOrInsertComputed(name, () => ({
          sums: new Float32Array(MAX_SAMPLES),
          counts: new Uint16Array(MAX_SAMPLES),
          first: slot,
          last: slot,
          memory: 0,
        }));
        machine.sums[slot] += cpu / 100;
        machine.counts[slot]++;
        machine.first = Math.min(machine.first, slot);
        machine.last = Math.max(machine.last, slot);
        const memory = measured(row, 3, 'mem_util_percent') ?? 0;
        if (memory <= 100) machine.memory = Math.max(machine.memory, memory);
        return null;
      },
      *end() {
        for (const [name, { sums, counts, first, last, memory }] of machines) {
          const levels = new Float32Array(last - first + 1);
          for (let slot = first, before = 0; slot <= last; slot++) {
            // A gap is filled with what was before it.
            if (counts[slot] > 0) before = sums[slot] / counts[slot];
            levels[slot - first] = before;
          }
          const max = levels.reduce((a, b) => Math.max(a, b), 0.01);
          yield {
            name,
            fromMs: first * SAMPLE_MS,
            untilMs: (last + 1) * SAMPLE_MS,
            cpuMilli: max * MACHINE_CORES * 1000,
            memoryMiB: (memory / 100) * MACHINE_MEMORY_MIB,
            level: null,
            samples: { everyMs: SAMPLE_MS, levels: levels.map((level) => level / max) },
          };
        }
      },
    };
  },
};
