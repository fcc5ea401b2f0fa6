/** What makes a restore fail, and can be known before a DRVM is stopped or created for it. */

import {
  capabilitiesOf,
  DrvsError,
  messageOf,
  msg,
  NODE_DOWN_AFTER_MS,
  usableDiskGiB,
} from '@drvs/contracts';
import { peopleSettingsOf } from '../../drvms/access/drvm-people.js';
import type { DrvmRow } from '../../drvms/model/drvm-view.js';
import { primarySliceOf } from '../../drvms/model/primary-slice.js';
import { vmSpecOf } from '../../drvms/model/vm-spec.js';
import { isPresent } from '../../platform/resources/parking.js';
import { lengthOf, type Manifest } from '../repository/stored-backup.js';
import type { BackupStep } from './backup-step.js';

const GIB = 2 ** 30;
const CHECK_TIMEOUT_MS = 60_000;

/** @throws DrvsError InvalidInput, InsufficientResources */
export function requireFit(manifest: Manifest, target: DrvmRow): void {
  const [{ drvm }, bytes] = [manifest, lengthOf(manifest)];
  const kind = String(drvm!.request.dvos);
  const { filesRoot, pooledFiles } = capabilitiesOf(target.dvos);
  if (
    !capabilitiesOf(kind).filesRoot.startsWith(filesRoot) ||
    drvm!.request.guests !== vmSpecOf(target)?.guests
  ) {
    throw new DrvsError(
      'InvalidInput',
      msg`a backup of a ${kind} DRVM cannot be restored into the ${target.dvos} DRVM ${target.name}`,
      {
        field: 'into',
        hint: 'It is a backup of another kind of DRVM. Restore it as a new one (--as NAME), and copy the files.',
      },
    );
  }
  if (drvm!.request.accounts !== peopleSettingsOf(target.request).accounts) {
    throw new DrvsError('InvalidInput', msg`the backup and ${target.name} have different kinds of accounts`, {
      field: 'into',
      hint: 'Restore the backup as a new DRVM (--as NAME), and copy the files.',
    });
  }
  // In a pool, holes may take no space; its container decides.
  const limit = Math.ceil(usableDiskGiB(target, target.slices) * 1_000 + 1) * (GIB / 1_000);
  if (pooledFiles || bytes <= limit) return;
  throw new DrvsError(
    'InsufficientResources',
    msg`the backup has ${bytes} bytes, which do not fit on the disk of ${target.name}`,
    {
      hint: 'Give the DRVM more disk (`drvs drvm resize`), or restore it as a new one (--as NAME --disk SIZE).',
    },
  );
}

/** A restore restarts the DRVM, which could not start again. */
export function requireAllNodes({ name, slices }: DrvmRow): void {
  const down = slices
    .filter(isPresent)
    .find(({ node }) => Date.now() - (node.lastSeenAt?.getTime() ?? 0) > NODE_DOWN_AFTER_MS);
  if (down === undefined) return;
  throw new DrvsError(
    'StateConflict',
    msg`${name} cannot be restored in place while its node ${down.node.name} is down`,
    {
      hint: msg`Bring the node back, or restore on other nodes: \`drvs backup restore ${name} --as NAME\`.`,
    },
  );
}

/** Asks the primary whether it has room. One that does not serve, or is too old to say, is no reason to refuse. */
export async function requireRoom(step: BackupStep, manifest: Manifest, dataBytes: number): Promise<void> {
  const drvm = await step.drvm();
  const { node, diskGiB } = primarySliceOf(drvm);
  const localBytes = capabilitiesOf(drvm.dvos).spreadFiles ? Math.min(dataBytes, diskGiB * GIB) : dataBytes;
  const { agent, signal } = await step.primary();
  const params = { files: manifest.files, bytes: lengthOf(manifest), dataBytes, localBytes, node: node.name };
  const reply = await agent
    .callContainer(drvm.id, 'archive.checkImport', params, { signal, timeoutMs: CHECK_TIMEOUT_MS })
    .catch((error: Error) => step.context.log(msg`its free space is not known yet: ${messageOf(error)}`));
  signal.throwIfAborted();
  if (reply?.result.refusal) throw DrvsError.fromBody(reply.result.refusal);
}
