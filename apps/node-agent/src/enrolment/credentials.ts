import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError, type NodeInventory } from '@drvs/contracts';
import type { ApiAddress } from '../channel/api-address.js';
import { ReconnectPolicy } from '../channel/reconnect-policy.js';
import type { AgentConfig } from '../config.js';
import type { Credential, DataFolder } from '../data-folder.js';
import type { Log } from '../log.js';
import { EnrolmentRefused, enrol, reasonOf } from './enrol.js';

/** The running agent's credential for the API. */
export class Credentials {
  #isTokenSpent = false;

  constructor(
    private readonly config: AgentConfig,
    private readonly data: DataFolder,
    private readonly log: Log,
    private readonly inventory: () => NodeInventory,
    private readonly signal: AbortSignal,
  ) {}

  /** The stored credential, or a new one for the token. Null when the agent ends before it has one. */
  async load(api: ApiAddress): Promise<Credential | null> {
    const { nodeName, enrolToken } = this.config;
    const kept = this.data.credential();
    if (kept) {
      if (kept.nodeName === nodeName) return kept;
      throw new DrvsError(
        'StateConflict',
        `the data folder belongs to node ${kept.nodeName}, not ${nodeName}`,
        {
          hint: 'Start the agent with that name, or with another DRVS_DATA.',
        },
      );
    }
    if (enrolToken === undefined) {
      throw new DrvsError('NotAuthenticated', `node ${nodeName} is not enrolled yet`, {
        field: 'DRVS_ENROL_TOKEN',
        hint: 'Create a one-time token with `drvs node enroll-token` and start the agent with DRVS_ENROL_TOKEN.',
      });
    }
    return this.#enrol(api, enrolToken);
  }

  /** For a node that was removed, or that a restored database does not know. */
  async renew(api: ApiAddress): Promise<string | undefined> {
    const { enrolToken } = this.config;
    if (enrolToken === undefined || this.#isTokenSpent) return undefined;
    try {
      return (await this.#enrol(api, enrolToken))?.credential;
    } catch (error) {
      this.#isTokenSpent = DrvsError.from(error).code === 'NotAuthenticated';
      this.log.warn({ reason: reasonOf(error) }, 'cannot enrol again');
      return undefined;
    }
  }

  async #enrol(api: ApiAddress, enrolToken: string): Promise<Credential | null> {
    const { nodeName, apiUrl } = this.config;
    const policy = new ReconnectPolicy();
    while (!this.signal.aborted) {
      try {
        const response = await enrol(api, enrolToken, nodeName, this.inventory(), this.signal);
        const credential = { ...response, nodeName, fingerprint: api.fingerprint ?? undefined };
        this.data.setCredential(credential);
        this.#isTokenSpent = true;
        this.log.info({ nodeId: response.nodeId }, 'enrolled');
        return credential;
      } catch (error) {
        if (error instanceof EnrolmentRefused) throw error;
        if (this.signal.aborted) break;
        const delayMs = Math.round(policy.next(false));
        this.log.warn({ apiUrl, reason: reasonOf(error), retryMs: delayMs }, 'cannot enrol yet');
        await sleep(delayMs, undefined, { signal: this.signal }).catch(() => {});
      }
    }
    return null;
  }

  /** One that has worked stays pinned, also when the token or the setting is removed. */
  keepFingerprint(api: ApiAddress): void {
    const fingerprint = api.fingerprint ?? undefined;
    if (fingerprint === undefined && this.config.apiFingerprint !== 'none') return;
    try {
      const kept = this.data.credential();
      if (kept && kept.fingerprint !== fingerprint) this.data.setCredential({ ...kept, fingerprint });
    } catch (error) {
      this.log.warn({ err: error }, "the API's fingerprint could not be saved");
    }
  }
}
