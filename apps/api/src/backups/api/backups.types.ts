import { BackupRepositoryView, BackupView, SnapshotView } from '@drvs/contracts';
import { Float, ID } from '@nestjs/graphql';
import { GraphQLString } from 'graphql';
import { z } from 'zod';
import { connectionOf } from '../../platform/graphql/connections.js';
import { inputType, objectType } from '../../platform/graphql/derived-types.js';
import { RepositorySetting } from '../../platform/settings/backup-settings.js';
import { RestoreRequest } from './backup-requests.js';

export const Backup = objectType(
  'Backup',
  BackupView.describe('A backup of a DRVM or of the control plane'),
  { bytes: Float, readBytes: Float },
);
export type Backup = InstanceType<typeof Backup>;

export const BackupRepository = objectType('BackupRepository', BackupRepositoryView);
export type BackupRepository = InstanceType<typeof BackupRepository>;

export const Snapshot = objectType(
  'Snapshot',
  SnapshotView.describe("A point-in-time copy of a DRVM's files, on its own disk"),
);
export type Snapshot = InstanceType<typeof Snapshot>;

export const BackupConnection = connectionOf(Backup);

export const RestoreBackupInput = inputType(
  'RestoreBackupInput',
  z
    .object({ ...RestoreRequest.shape, nodes: z.int().optional() })
    .describe('A name, tenant or size creates a new DRVM'),
  { into: ID },
);

export const BackupRepositoryInput = inputType(
  'BackupRepositoryInput',
  RepositorySetting.safeExtend({
    location: z.string().describe('An absolute path on the API host, or s3:https://HOST/BUCKET'),
  }),
  { accessKeyId: GraphQLString },
);
