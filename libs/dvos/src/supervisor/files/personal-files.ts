/** A supervisor's end of the file server that its agent runs for personal accounts (home-server-main.ts). */

import {
  ArchiveMethods as ArchiveContracts,
  HomeMeasurement,
  hasTag,
  LinuxServices,
  methodsWhere,
  NOBODY_UID,
  RpcHandler,
  TASK_UID,
  withBody,
} from '@drvs/contracts';
import { CallAgent } from '../../driver/container.js';
import { ArchiveMethods } from '../../driver/methods.js';
import { RECOVER } from './home-archives.js';
import { APPEND, HomeFileMethods } from './home-files.js';

const FILE_METHODS = [...methodsWhere(({ rights }) => rights === 'file'), APPEND];

export class PersonalFiles {
  readonly methods: ArchiveMethods;

  constructor(
    private readonly agent: CallAgent,
    private readonly hasSiteAccounts: boolean,
  ) {
    this.methods = this.#forward(Object.keys(ArchiveContracts));
  }

  readonly measure = async (): Promise<HomeMeasurement> =>
    LinuxServices['home.measure'].result.parse((await this.agent('home.measure', {})).result);

  /** @param uid inside a task; undefined for the shared account */
  filesOf(uid: number | undefined): HomeFileMethods {
    const isOfSite = this.hasSiteAccounts && uid !== undefined && uid !== NOBODY_UID;
    return this.#forward(FILE_METHODS, isOfSite ? { siteUid: uid } : { uid: uid ?? TASK_UID });
  }

  async recover(): Promise<void> {
    await this.agent('home.call', { method: RECOVER, params: {} });
  }

  close(): void {
    // The server drops an unfinished backup or restore when it has been idle.
  }

  #forward<Methods>(names: readonly string[], user: { uid?: number; siteUid?: number } = {}): Methods {
    const handlerOf =
      (method: string): RpcHandler =>
      async (params, context) => {
        const { result, body } = await this.agent(
          'home.call',
          { method, params, ...user },
          { body: context.body, signal: context.signal },
        );
        return hasTag(method, 'returnsBody') ? withBody(result, body) : result;
      };
    return Object.fromEntries(names.map((method) => [method, handlerOf(method)])) as Methods;
  }
}
