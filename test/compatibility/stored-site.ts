import { readFile, writeFile } from 'node:fs/promises';
import { beforeAll, expect, jest, test } from '@jest/globals';
import { isLab } from '../support/lab.js';
import { ROOT, startStackFrom, untilRunning } from '../support/stack.js';
import { openRecording, writeRecording } from './recording.js';
import { IS_RECORDING } from './release.js';
import { CLI_CONFIGURATION, NODES, ReleaseStack } from './release-stack.js';

jest.setTimeout(240_000);

/** The longest lease. Tokens, deadlines and retention periods in a recording last at least as long. */
export const RECORDING_LIFETIME_DAYS = 5 * 365;
export const afterRecordingLifetime = () =>
  new Date(Date.now() + RECORDING_LIFETIME_DAYS * 86_400_000).toISOString();

/** Bytes that compress well, and that differ at every offset. */
export const numberedLines = (label: string, size: number) =>
  Buffer.from(
    Array.from({ length: size / 8 + 1 }, (_, n) => `${label} ${n}\n`.padStart(8)).join(''),
  ).subarray(0, size);

/**
 * A data folder that a release wrote, and that the current code opens. In the lab the release writes it before the tests.
 * Elsewhere it comes from the release's recording, which RECORD_RELEASE=1 writes in place of the tests.
 */
export class StoredSite extends ReleaseStack {
  readonly #values: Record<string, object> = {};
  readonly #recording: string;
  /** The runner goes on after a hook has failed. */
  readonly #unfinished = new Set<string>();

  /** @param options.part tells apart the sites of one release */
  constructor(version: string, { part = 'data', nodes = NODES, environment = {} } = {}) {
    super(version, nodes, environment);
    this.#recording = `${version}-${part}`;
  }

  get #runsRelease() {
    return isLab || IS_RECORDING;
  }

  protected override async setUp(): Promise<void> {
    if (!this.#runsRelease) return;
    await super.setUp();
    for (const key of ['operations', 'usage'])
      await this.drvs(`setting set ${key}.keptDays ${RECORDING_LIFETIME_DAYS}`);
  }

  /**
   * Defines a hook in which the release stores data. Hooks run in the order of their definition.
   * @param name of the values in a recording
   * @returns an object that has the JSON values that `write` returned, by the time the tests run
   */
  store(name: string, write: () => Promise<unknown>) {
    const values = {};
    this.#values[name] = values;
    this.#unfinished.add(name);
    if (this.#runsRelease)
      beforeAll(async () => {
        Object.assign(values, await write());
        this.#unfinished.delete(name);
      });
    return values;
  }

  /** Defines the last hook, which stops the release, starts the current code, and waits until these DRVMs run. */
  upgrade(...drvms: string[]): void {
    // biome-ignore lint/suspicious/noFocusedTests: the other tests need the current code
    if (IS_RECORDING) return void test.only('is recorded', () => this.#record());
    beforeAll(async () => {
      if (isLab) {
        await this.drvs('down --data data');
        await this.upWithCurrentCode();
      } else await this.#openRecording();
      await untilRunning(this.stack, ...drvms);
    }, 400_000);
  }

  async #record(): Promise<void> {
    expect([...this.#unfinished]).toEqual([]);
    await this.drvs('down --data data');
    const configuration = JSON.parse(await readFile(this.local(CLI_CONFIGURATION), 'utf8'));
    await writeRecording(this.#recording, this.stack.data, { configuration, groups: this.#values });
  }

  async #openRecording(): Promise<void> {
    let recorded: { configuration: object; groups: Record<string, object> };
    this.stack = await startStackFrom(
      ROOT,
      ['--no-portal'],
      { DRVS_SSH_PORT: '0', ...this.environment },
      async (data) => {
        recorded = await openRecording(this.#recording, data);
      },
    );
    const configuration = { ...recorded.configuration, url: this.stack.url };
    await writeFile(this.local(CLI_CONFIGURATION), JSON.stringify(configuration));
    for (const [name, values] of Object.entries(this.#values)) {
      if (!(name in recorded.groups))
        throw new Error(
          `The recording ${this.#recording} lacks "${name}". Record it again: see docs/testing.md.`,
        );
      Object.assign(values, recorded.groups[name]);
    }
  }
}
