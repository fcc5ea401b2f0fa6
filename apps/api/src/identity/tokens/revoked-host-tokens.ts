import { mkdir, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Inject, Injectable, type OnModuleInit } from '@nestjs/common';
import type { ApiToken } from '../../gen/client.js';
import { CONFIG, type Config } from '../../platform/config/config.js';
import { Database } from '../../platform/database/database.js';
import { credentialRepository } from '../auth/credential.repository.js';

/**
 * A restore of the database does not put the token of the first start, or of the last restore, on hold. So their
 * revocations are also recorded in the data folder, and applied again at each start.
 */
@Injectable()
export class RevokedHostTokens implements OnModuleInit {
  readonly #folder: string;

  constructor(
    private readonly database: Database,
    @Inject(CONFIG) config: Config,
  ) {
    this.#folder = join(config.dataFolder, 'revoked-tokens');
  }

  async onModuleInit(): Promise<void> {
    const ids = await readdir(this.#folder).catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return [];
      throw error;
    });
    if (ids.length === 0) return;
    const { unrestricted } = this.database;
    const valid = await unrestricted.apiToken.findMany({ where: { id: { in: ids }, revokedAt: null } });
    await credentialRepository.revokeTokens(
      unrestricted,
      valid.map(({ id }) => id),
    );
  }

  async record({ id, isBootstrap, createdById, parentId }: ApiToken): Promise<void> {
    if (!isBootstrap && (createdById ?? parentId) !== null) return;
    await mkdir(this.#folder, { recursive: true, mode: 0o700 });
    await writeFile(join(this.#folder, id), '', { flush: true });
  }
}
