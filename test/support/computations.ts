import { join } from 'node:path';
import { expect } from '@jest/globals';
import { runUnderNodeWasi } from './node-wasi.js';
import { eventually, ROOT, type Stack } from './stack.js';

const PRIMES = join(ROOT, 'libs/dvos/dist/guest/primes.wasm');
/** A line for about 50 ms of computing. */
const STEP = 2_000_000;

/** Programs that compute for exactly as long as a test needs load, and whose output shows any loss or repetition. */
export class Computations {
  #running: { drvm: string; pid: number }[] = [];
  readonly #outputs: string[] = [];

  constructor(private readonly stack: Stack) {}

  /** @returns its pid, once it has printed */
  async start(drvm: string, node?: string): Promise<number> {
    const request = { program: '/bin/primes', args: ['0', String(STEP)], node };
    const { body } = await this.stack.rest<{ pid: number }>('POST', `drvms/${drvm}/processes`, request);
    expect(body).toMatchObject({ pid: expect.any(Number) });
    this.#running.push({ drvm, pid: body.pid });
    await eventually(`${drvm}/${body.pid} prints`, () => this.stack.printed(drvm, body.pid));
    return body.pid;
  }

  /** Requires that each still computes, and kills it. */
  async end(): Promise<void> {
    const ending = this.#running.splice(0).map(async ({ drvm, pid }) => {
      const path = `drvms/${drvm}/processes/${pid}`;
      const before = await this.stack.printed(drvm, pid);
      await eventually(`${path} prints on`, async () => (await this.stack.printed(drvm, pid)) !== before);
      await this.stack.rest('POST', `${path}/kill`, { signal: 'SIGTERM' });
      const { body: exit } = await this.stack.rest('GET', `${path}/wait?timeoutSeconds=120`);
      expect(exit).toMatchObject({ signal: 'SIGTERM' });
      this.#outputs.push(await this.stack.printed(drvm, pid));
    });
    await Promise.all(ending);
  }

  /** Each of the `count` that were ended has printed what the program prints outside DRVS. */
  async expectExactOutputs(count: number): Promise<void> {
    expect(this.#outputs).toHaveLength(count);
    const lines = Math.max(...this.#outputs.map((output) => output.split('\n').length));
    const expected = String((await runUnderNodeWasi(PRIMES, [String(lines * STEP), String(STEP)])).stdout);
    for (const output of this.#outputs) expect(output).toBe(expected.slice(0, output.length));
  }
}
