import type { StreamTable } from '../interactive/stream-table.js';
import type { BasicParts } from './kind.js';
import type { Launcher } from './launcher.js';
import type { Links } from './links.js';
import type { Nodes } from './nodes.js';
import type { PrimaryMemory } from './primary-memory.js';
import type { TaskStreams } from './task-streams.js';
import type { TaskTable } from './task-table.js';
import type { Tasks } from './tasks.js';

/** The lower layer of a primary. Each of these parts uses only those before it. */
export interface TaskParts extends BasicParts {
  readonly table: TaskTable;
  readonly links: Links;
  readonly connections: StreamTable;
  readonly memory: PrimaryMemory;
  readonly nodes: Nodes;
  readonly tasks: Tasks;
  readonly streams: TaskStreams;
  readonly launcher: Launcher;
}

/** What a part of a higher layer uses of the lower one. */
export type Parts<Name extends keyof TaskParts> = Pick<TaskParts, Name>;
