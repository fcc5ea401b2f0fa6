import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { instrument } from '@drvs/webassembly/loader';
import { MolContainer, nobody, specAlone } from '../dist/main.js';
import { wat } from './wat.mjs';

/** A DRVM of one node, in this process. */
export async function startAlone({ memoryMiB = 512, cpuMilli = 1000 } = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'drvs-alone-'));
  const container = new MolContainer({
    spec: specAlone('bench', { cpuMilli, memoryMiB, diskGiB: 4 }),
    incarnation: 'bench',
    dataFolder: join(folder, 'drvm'),
    transport: nobody(),
    instrument: async (_sha256, bytes) => instrument(bytes).module,
    emit: () => {},
  });
  await container.start();
  const call = (method, params, body = new Uint8Array(0)) =>
    container.call(method, params, {
      method,
      body,
      signal: new AbortController().signal,
      chunk: async () => {},
    });
  return {
    folder,
    call,
    /** Makes a program of WebAssembly text, or of a module's bytes. */
    write: (path, module) =>
      call('file.write', { path, mode: 0o755 }, typeof module === 'string' ? wat(module) : module),
    /** Runs it to its end. @returns seconds */
    async run(path) {
      const began = performance.now();
      const { pid } = await call('process.start', { program: path });
      const { exitCode, reason } = await call('process.wait', { pid });
      if (exitCode !== 0) throw new Error(`${path}: exit code ${exitCode} ${reason ?? ''}`);
      return (performance.now() - began) / 1000;
    },
    async close() {
      await container.stop(0);
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
