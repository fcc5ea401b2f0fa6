import { DrvsError, msg, SshKeyView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { readPublicKey } from '../../gateway/ssh/keys.js';
import type { SshKey } from '../../gen/client.js';
import { credentialRepository } from '../../identity/auth/credential.repository.js';
import { lockIssuer } from '../../identity/auth/token-lineage.js';
import { findUser, type UserRow } from '../../identity/auth/user.repository.js';
import { accountOf } from '../../identity/departments/departments.service.js';
import { DisplayName } from '../../identity/users/user-input.js';
import type { Actor } from '../../platform/access/actor.js';
import { type Permission, requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database } from '../../platform/database/database.js';
import { sqlState, UNIQUE_VIOLATION } from '../../platform/database/sql-state.js';
import { byReference } from '../../platform/http/reference.js';

const MAX_KEYS = 20;

export const NewSshKey = z.strictObject({
  key: z.string().max(16_384).describe('The contents of a .pub file'),
  name: DisplayName.optional().describe("Default: the key's comment"),
});
export type NewSshKey = z.infer<typeof NewSshKey>;

/** People add their own keys. An administrator can list and remove them. */
@Injectable()
export class SshKeysService {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
  ) {}

  /** @param user by default the actor's own account */
  async list(actor: Actor, user?: string): Promise<SshKeyView[]> {
    const { id: userId } = await this.#owner(actor, user, 'user:read');
    return (
      await this.database.unrestricted.sshKey.findMany({ where: { userId }, orderBy: { id: 'asc' } })
    ).map(viewOf);
  }

  async add(actor: Actor, { key, name }: NewSshKey): Promise<SshKeyView> {
    const user = await this.#self(actor);
    const { comment, ...facts } = readPublicKey(key);
    const data = {
      ...facts,
      userId: user.id,
      name: name ?? DisplayName.safeParse(comment).data ?? facts.type,
    };
    const adding = this.database.system(async (tx) => {
      await lockIssuer(tx, actor);
      if ((await tx.sshKey.count({ where: { userId: user.id } })) >= MAX_KEYS)
        throw new DrvsError('StateConflict', msg`an account has at most ${MAX_KEYS} SSH keys`, {
          hint: 'Remove one first.',
        });
      await this.audit.append(tx, actor, 'ssh-key.add', `user/${user.name}`, user.tenantId, facts);
      return viewOf(await credentialRepository.createSshKey(tx, data));
    });
    return adding.catch((error: unknown) => {
      if (sqlState(error) !== UNIQUE_VIOLATION) throw error;
      throw new DrvsError('AlreadyExists', 'this key is registered already', {
        field: 'key',
        hint: 'A key names one person. If it is not in your list, create a new one: `ssh-keygen -t ed25519`.',
      });
    });
  }

  /** Its open connections end. @param reference its id, or its name if no other key has that */
  async remove(actor: Actor, reference: string, user?: string): Promise<void> {
    const { id: userId, name, tenantId } = await this.#owner(actor, user, 'user:write');
    await this.database.system(async (tx) => {
      const [key, other] = await tx.sshKey.findMany({ where: { userId, ...byReference(reference) } });
      if (!key || other)
        throw new DrvsError('NotFound', msg`there is no single SSH key ${reference}`, {
          hint: 'Give an id from `drvs ssh-key list`.',
        });
      await credentialRepository.removeSshKeys(tx, { userId, id: key.id });
      await this.audit.append(tx, actor, 'ssh-key.remove', `user/${name}`, tenantId, {
        fingerprint: key.fingerprint,
      });
    });
  }

  #owner(actor: Actor, user: string | undefined, permission: Permission): Promise<UserRow> {
    if (user === undefined) return this.#self(actor);
    requirePermission(actor, permission);
    return this.database.as(actor, (tx) => findUser(tx, user));
  }

  /** A key has all of its person's rights, so a token with fewer must not add one. */
  async #self(actor: Actor): Promise<UserRow> {
    const user = actor.userId === null ? null : await findUser(this.database.unrestricted, accountOf(actor));
    if (user && (actor.tokenId === null || (user.role === actor.role && user.tenantId === actor.tenantId)))
      return user;
    throw new DrvsError('NotAllowed', 'this token does not act for a person', {
      hint: 'Sign in with `drvs login URL`.',
    });
  }
}

const viewOf = ({ userId: _, isHeld: _isHeld, createdAt, lastUsedAt, ...key }: SshKey): SshKeyView => ({
  ...key,
  createdAt: createdAt.toISOString(),
  lastUsedAt: lastUsedAt?.toISOString() ?? null,
});
