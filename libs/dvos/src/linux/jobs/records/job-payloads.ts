/** The script and the environment of each submission, in `state/jobs/ID.json`. They are read when a job starts. */
import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { removeFile, replaceFile } from '../../../processes/state-files.js';
import type { StateFolder } from '../../../processes/state-folder.js';
import { StoredCommand } from '../../../supervisor/state/task-record.js';

/** With `script`, which is in base64, `argv` has only its arguments. */
export const Payload = StoredCommand.extend({
  script: z.string().optional(),
  umask: z.int().optional(),
  /** Those of `sbatch`'s command line, by their long names. Absent in releases before 0.5. */
  options: z.record(z.string(), z.string()).optional(),
});
export type Payload = z.infer<typeof Payload>;

export class JobPayloads {
  readonly #folder: string;

  constructor(private readonly state: StateFolder) {
    this.#folder = join(state.path, 'jobs');
  }

  write(id: number, payload: Payload): Promise<void> {
    return this.state.guard(async () => {
      await mkdir(this.#folder, { recursive: true, mode: 0o700 });
      await replaceFile(this.state, this.#pathOf(id), JSON.stringify(payload));
    });
  }

  async read(id: number): Promise<Payload> {
    return Payload.parse(JSON.parse(await this.state.guard(() => readFile(this.#pathOf(id), 'utf8'))));
  }

  remove(id: number): Promise<void> {
    return this.state.guard(() => removeFile(this.state, this.#pathOf(id)));
  }

  #pathOf(id: number): string {
    return join(this.#folder, `${id}.json`);
  }
}
