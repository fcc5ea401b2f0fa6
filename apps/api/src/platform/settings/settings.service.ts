import { isDeepStrictEqual } from 'node:util';
import { DrvsError, type MailTestView, msg, type SettingView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { Prisma } from '../../gen/client.js';
import type { Actor } from '../access/actor.js';
import { requirePermission } from '../access/permissions.js';
import { AuditService } from '../audit/audit.service.js';
import { SecretBox } from '../config/secret-box.js';
import { Database, type Transaction } from '../database/database.js';
import { mergeEdits } from '../graphql/merge-edits.js';
import { issueText } from '../http/issue-text.js';
import { HIDDEN } from './backup-settings.js';
import { settingRepository } from './setting.repository.js';
import {
  SETTING_KEYS,
  SETTINGS,
  type SettingKey,
  type SettingShape,
  type SettingValue,
  type Smtp,
} from './settings.js';

/** A value set in another API process holds here after this at the latest. */
const FRESH_MS = 2_000;
const VALUE = { name: 'setting-value', text: 'SELECT value FROM setting WHERE key = $1' };

type MailTester = (actor: Actor, smtp: Smtp) => Promise<MailTestView>;

/** What supra-administrators have set, and what holds where they have not. */
@Injectable()
export class SettingsService {
  #changes = 0;
  #testMail: MailTester | undefined;
  readonly #known = new Map<SettingKey, { value: unknown; until: number }>();

  constructor(
    private readonly database: Database,
    private readonly secrets: SecretBox,
    private readonly audit: AuditService,
  ) {}

  /** Called by the mail module, which depends on this one. */
  testMailWith(tester: MailTester): void {
    this.#testMail = tester;
  }

  async get<K extends SettingKey>(key: K): Promise<SettingValue<K>> {
    const known = this.#known.get(key);
    if (known && known.until > performance.now()) return known.value as SettingValue<K>;
    const changes = this.#changes;
    const [row] = await this.database.readSystem<{ value: unknown }>(VALUE, [key]);
    const value = row ? this.#parse(key, row.value) : SETTINGS[key].default;
    // What was read while it was being changed may be what was before.
    if (changes === this.#changes) this.#known.set(key, { value, until: performance.now() + FRESH_MS });
    return value as SettingValue<K>;
  }

  async list(actor: Actor): Promise<SettingView[]> {
    requirePermission(actor, 'setting:read');
    const rows = await this.database.unrestricted.setting.findMany({ where: { key: { in: SETTING_KEYS } } });
    const set = new Map(rows.map(({ key, value }) => [key, value]));
    return SETTING_KEYS.map((key) =>
      this.#view(key, set.has(key) ? this.#parse(key, set.get(key)) : undefined),
    );
  }

  /** @param base the shown value that `input` is an edit of */
  async set(actor: Actor, name: string, input: unknown, base?: unknown): Promise<SettingView> {
    requirePermission(actor, 'setting:write');
    const key = requireKey(name);
    const stored = await this.database.system(async (tx) => {
      const value = validValue(key, base === undefined ? input : await this.#merged(tx, key, base, input));
      await settingRepository.put(tx, key, this.#toStore(key, value));
      await this.audit.append(tx, actor, 'setting.set', `setting/${key}`, null, {
        value: shown(SETTINGS[key], value) as Prisma.InputJsonValue,
      });
      return value;
    });
    this.#forget(key);
    const mailTest =
      key === 'mail.smtp' && stored !== null && (await this.#testMail?.(actor, stored as Smtp));
    return { ...this.#view(key, stored), ...(mailTest && { mailTest }) };
  }

  async #merged(tx: Transaction, key: SettingKey, base: unknown, edited: unknown): Promise<unknown> {
    await tx.$queryRaw`SELECT pg_advisory_xact_lock(hashtext(${`drvs.setting.${key}`}))::text`;
    const row = await tx.setting.findUnique({ where: { key } });
    const current = this.#view(key, row ? this.#parse(key, row.value) : undefined).value;
    // A secret that was typed for one server must not be merged with the address of another.
    if (SETTINGS[key].secrets && !isDeepStrictEqual(JSON.parse(JSON.stringify(current)), base))
      throw new DrvsError('StateConflict', msg`somebody else has changed ${key} since you read it`, {
        hint: 'Open it again, and repeat your change.',
      });
    return mergeEdits(current, base, edited);
  }

  async unset(actor: Actor, name: string): Promise<SettingView> {
    requirePermission(actor, 'setting:write');
    const key = requireKey(name);
    await this.database.system(async (tx) => {
      await settingRepository.remove(tx, key);
      await this.audit.append(tx, actor, 'setting.unset', `setting/${key}`, null, {});
    });
    this.#forget(key);
    return this.#view(key, undefined);
  }

  #forget(key: SettingKey): void {
    this.#changes++;
    this.#known.delete(key);
  }

  #view(key: SettingKey, value: unknown): SettingView {
    const shape: SettingShape = SETTINGS[key];
    return {
      key,
      value: shown(shape, value === undefined ? shape.default : value),
      isDefault: value === undefined,
      about: shape.about,
    };
  }

  #toStore(key: SettingKey, value: unknown): Prisma.InputJsonValue {
    if (!SETTINGS[key].secrets) return (value ?? { none: true }) as Prisma.InputJsonValue;
    const sealed = this.secrets.seal(Buffer.from(JSON.stringify(value)), `setting/${key}`);
    return { sealed: Buffer.from(sealed).toString('base64') };
  }

  /** A value that an older version kept and this one does not know holds no more. */
  #parse(key: SettingKey, kept: unknown): unknown {
    const shape: SettingShape = SETTINGS[key];
    const parsed = shape.schema.safeParse(this.#unwrapped(key, kept));
    return parsed.success ? parsed.data : shape.default;
  }

  #unwrapped(key: SettingKey, kept: unknown): unknown {
    const { sealed, none } = (kept ?? {}) as { sealed?: unknown; none?: unknown };
    if (typeof sealed === 'string') {
      const plain = this.secrets.open(Buffer.from(sealed, 'base64'), `setting/${key}`);
      return JSON.parse(plain.toString('utf8')) as unknown;
    }
    return none === true ? null : kept;
  }
}

function shown({ secrets }: SettingShape, value: unknown): unknown {
  if (!secrets || value === null) return value;
  const given = secrets.filter((name) => (value as Record<string, unknown>)[name] !== undefined);
  return { ...value, ...Object.fromEntries(given.map((name) => [name, HIDDEN])) };
}

function validValue(key: SettingKey, input: unknown): unknown {
  const shape: SettingShape = SETTINGS[key];
  const parsed = shape.schema.safeParse(input);
  if (parsed.success) return parsed.data;
  const [fault] = parsed.error.issues;
  const where = fault && fault.path.length > 0 ? `${fault.path.join('.')}: ` : '';
  throw new DrvsError('InvalidInput', msg`invalid value for ${key}: ${where}${fault && issueText(fault)}`, {
    field: 'value',
    hint: msg`This setting: ${shape.about}.`,
  });
}

function requireKey(name: string): SettingKey {
  const key = SETTING_KEYS.find((known) => known === name);
  if (key) return key;
  throw new DrvsError('NotFound', msg`there is no setting ${name.slice(0, 100)}`, {
    hint: 'See `drvs setting list`.',
    field: 'key',
  });
}
