import { capabilitiesOf, DrvsError, msg, requireFeature, type SnapshotView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { FilesService } from '../../drvms/files/files.service.js';
import { GuestsService } from '../../drvms/guests/guests.service.js';
import { PrimaryService } from '../../drvms/processes/primary.service.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';

/** Each snapshot is a directory in it (docs/webassembly/files.md). */
const FOLDER = '/.snapshots';

export const NewSnapshot = z.strictObject({
  name: z
    .string()
    .max(255)
    .regex(/^(?!\.\.?$)[^/]+$/, 'a file name, without a slash')
    .optional()
    .meta({ description: 'The time in UTC when left out', examples: ['monday'] }),
});
export type NewSnapshot = z.infer<typeof NewSnapshot>;

/** Snapshots of a running DRVM, on its own disk. Permissions and auditing are those of its files. */
@Injectable()
export class SnapshotsService {
  constructor(
    private readonly files: FilesService,
    private readonly guests: GuestsService,
    private readonly primary: PrimaryService,
  ) {}

  async list(actor: Actor, drvm: string): Promise<SnapshotView[]> {
    requirePermission(actor, 'file:read');
    if (await this.#hasGuests(actor, drvm)) return this.guests.listSnapshots(actor, drvm);
    const top = await this.files.list(actor, drvm, '/');
    if (!top.some(({ path, kind }) => path === FOLDER && kind === 'directory')) return [];
    const found = await this.files.list(actor, drvm, FOLDER);
    return found
      .filter(({ kind }) => kind === 'directory')
      .map(({ path }) => ({ name: path.slice(FOLDER.length + 1) }));
  }

  async create(actor: Actor, drvm: string, request: NewSnapshot): Promise<SnapshotView> {
    const name = request.name ?? new Date().toISOString().slice(0, 19).replaceAll(':', '-');
    requirePermission(actor, 'file:write');
    const { dvos } = await this.primary.find(actor, drvm, 'view');
    requireFeature(dvos, 'snapshots');
    if (capabilitiesOf(dvos).guests)
      return this.guests.changeSnapshot(actor, drvm, { name, action: 'create' });
    await this.files.makeDirectory(actor, drvm, FOLDER, true);
    await this.files.makeDirectory(actor, drvm, `${FOLDER}/${name}`, false);
    return { name };
  }

  async restore(actor: Actor, drvm: string, name: string): Promise<SnapshotView> {
    const path = await this.#pathOf(actor, drvm, name);
    if (await this.#hasGuests(actor, drvm))
      return this.guests.changeSnapshot(actor, drvm, { name, action: 'restore' });
    await this.files.rename(actor, drvm, { from: path, to: '/', replace: true });
    return { name };
  }

  async remove(actor: Actor, drvm: string, name: string): Promise<void> {
    const path = await this.#pathOf(actor, drvm, name);
    if (await this.#hasGuests(actor, drvm))
      await this.guests.changeSnapshot(actor, drvm, { name, action: 'delete' });
    else await this.files.remove(actor, drvm, path, true);
  }

  async #hasGuests(actor: Actor, drvm: string): Promise<boolean> {
    return capabilitiesOf((await this.primary.find(actor, drvm, 'view')).dvos).guests === true;
  }

  async #pathOf(actor: Actor, drvm: string, name: string): Promise<string> {
    if ((await this.list(actor, drvm)).some((each) => each.name === name)) return `${FOLDER}/${name}`;
    throw new DrvsError('NotFound', msg`${drvm} has no snapshot ${name.slice(0, 255)}`, {
      hint: msg`See \`drvs drvm snapshots ${drvm}\`.`,
    });
  }
}
