import {
  DrvsError,
  type ErrorCode,
  type Localizable,
  msg,
  type OperationView,
  textsFields,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import type { BackupWork } from '../../drvms/lifecycle/backup-work.js';
import { DrvmCreationService } from '../../drvms/lifecycle/drvm-creation.service.js';
import { recordedOwnerId } from '../../drvms/model/drvm-owner.js';
import { NewDrvm, tenantAsked } from '../../drvms/placement/drvm-request.js';
import { requireAllowedDvos } from '../../identity/tenants/allowed-dvos.js';
import { readTenant } from '../../identity/tenants/tenants.service.js';
import type { Named } from '../../identity/users/department-users.js';
import type { Actor } from '../../platform/access/actor.js';
import { mayDo } from '../../platform/access/permissions.js';
import { Database } from '../../platform/database/database.js';
import type { Manifest } from '../repository/stored-backup.js';
import { type Overrides, requestFrom } from '../steps/drvm-definition.js';
import { EnvironmentBackups } from '../steps/environment-backups.js';
import { ImageBackups } from '../steps/image-backups.js';

type Definition = NonNullable<Manifest['drvm']>;

const NO_ROOM: ErrorCode[] = ['InsufficientResources', 'QuotaExceeded'];
const BINDING_NAMES: Record<string, string> = { affinity: 'affinities', antiAffinity: 'anti-affinities' };

const notApplied = (setting: string, detail: Localizable): Localizable =>
  msg`not restored from the backup: its ${setting} (${detail})`;

/** Creates a DRVM from a backup, with its image and its settings. Each setting that it does not get is a warning. */
@Injectable()
export class RestoreAsNew {
  constructor(
    private readonly database: Database,
    private readonly creation: DrvmCreationService,
    private readonly images: ImageBackups,
    private readonly environments: EnvironmentBackups,
  ) {}

  async start(
    actor: Actor,
    manifest: Manifest,
    overrides: Overrides,
    isForeign: boolean,
  ): Promise<OperationView> {
    const original = manifest.drvm!;
    const request = requestFrom(original, overrides, isForeign);
    const owner = await this.#ownerOf(original);
    const withGrants = !isForeign && mayDo(actor, 'node:write');
    const warnings = [
      ...Object.entries(original.manual ?? {}).map(([setting, value]) => notApplied(setting, value)),
      ...(withGrants ||
      Object.values(original.grants)
        .flat()
        .every((value) => value === null)
        ? []
        : [
            notApplied(
              'outbound rules, CPU weight and disk rate',
              'only a supra-administrator of the original cluster gives them',
            ),
          ]),
    ];
    const bindings = await this.#bindingsOf(actor, original);
    const tenant = await readTenant(this.database, actor, tenantAsked(actor, request));
    if (original.environment) {
      await requireAllowedDvos(this.database.unrestricted, actor, tenant, request.dvos);
      warnings.push(...(await this.environments.restore(actor, tenant, original.environment)));
    }
    const newImage =
      overrides.image === undefined ? await this.images.record(actor, tenant, manifest) : undefined;
    const create = async (input: NewDrvm, more: Localizable[]): Promise<OperationView> => {
      const wantedBefore = input.onDemand ? 'stopped' : 'running';
      const all = [...warnings, ...more];
      const work: BackupWork = {
        backup: manifest.id,
        withGrants,
        newImage,
        wantedBefore,
        ...(all.length > 0 && textsFields('warning', all)),
      };
      return (await this.creation.create(actor, input, { work, owner })).operation;
    };
    try {
      if (Object.keys(bindings).length === 0) return await create(request, []);
      const bound = NewDrvm.safeParse({ ...request, ...bindings });
      // The files matter more: the original may still hold the only such device.
      const without = (cause: Localizable) =>
        create(
          request,
          Object.keys(bindings).map((name) => notApplied(BINDING_NAMES[name] ?? name, cause)),
        );
      if (!bound.success) return await without('a creation cannot ask for so many');
      return await create(bound.data, []).catch((error: unknown) => {
        if (!(error instanceof DrvsError && NO_ROOM.includes(error.code))) throw error;
        return without(error.texts.message);
      });
    } catch (error) {
      if (newImage) await this.database.system((tx) => this.images.forget(tx, newImage));
      throw error;
    }
  }

  /** Without the affinities to DRVMs that are gone, or that the actor cannot see. */
  async #bindingsOf(actor: Actor, { bindings = {} }: Definition): Promise<Record<string, unknown[]>> {
    const { devices = [], affinity = [], antiAffinity = [] } = bindings;
    const existing = async (ids: unknown[]): Promise<string[]> => {
      if (ids.length === 0) return [];
      const where = { id: { in: ids.map(String) } };
      const rows = await this.database.as(actor, (tx) => tx.drvm.findMany({ where, select: { id: true } }));
      return rows.map((row) => row.id);
    };
    const all = { devices, affinity: await existing(affinity), antiAffinity: await existing(antiAffinity) };
    return Object.fromEntries(Object.entries(all).filter(([, { length }]) => length > 0));
  }

  /** A copy is as private as its original last was. Where the database does not know that one, the backup does. */
  async #ownerOf(original: Definition): Promise<Named | undefined> {
    const { drvm, privateDrvm, user } = this.database.unrestricted;
    const exists = (await drvm.count({ where: { id: original.id } })) > 0;
    const known = await privateDrvm.findUnique({ where: { drvmId: original.id } });
    const id = known ? recordedOwnerId({ ...known, isPrivate: true }) : exists ? undefined : original.ownerId;
    return id === undefined
      ? undefined
      : { id, name: (await user.findUnique({ where: { id } }))?.name ?? '' };
  }
}
