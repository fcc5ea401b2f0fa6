import { ArgsType, Field, Float, ID, InputType, Int, ObjectType } from '@nestjs/graphql';
import { ConnectionArgs, connectionOf } from '../../platform/graphql/connections.js';

@ObjectType({ description: 'A DRVM or the control plane, in the backup repository' })
export class Backup {
  @Field(() => ID) id!: string;
  @Field({ description: 'drvm, control-plane' }) kind!: string;
  @Field(() => String, { nullable: true }) tenant!: string | null;
  @Field(() => String, { nullable: true }) drvm!: string | null;
  @Field(() => ID, { nullable: true }) drvmId!: string | null;
  @Field() createdAt!: string;
  @Field(() => Int) files!: number;
  @Field(() => Float, { description: 'Before deduplication and compression' }) bytes!: number;
  @Field() isScheduled!: boolean;
  @Field({ description: 'Made by another cluster' }) isForeign!: boolean;
  @Field({ description: 'unverified, verified, damaged' }) state!: string;
  @Field(() => String, { nullable: true }) verifiedAt!: string | null;
  @Field(() => String, { nullable: true }) damage!: string | null;
  @Field() resticSnapshot!: string;
}

export const BackupConnection = connectionOf(Backup);

@ObjectType()
export class BackupRepository {
  @Field() location!: string;
  @Field(() => String, { nullable: true }) passwordFile!: string | null;
  @Field(() => Int) backups!: number;
  @Field(() => String, { nullable: true }) nextRunAt!: string | null;
}

@ObjectType({ description: 'All files of a DRVM at one moment, on its own disk' })
export class Snapshot {
  @Field() name!: string;
}

@ArgsType()
export class BackupArgs extends ConnectionArgs {
  @Field(() => ID, { nullable: true }) drvm?: string;
  @Field(() => String, { nullable: true }) kind?: string;
}

@ArgsType()
export class NewBackupArgs {
  @Field(() => ID, { nullable: true }) drvm?: string;
  @Field(() => Boolean, { nullable: true }) controlPlane?: boolean;
  @Field(() => Boolean, { nullable: true }) verify?: boolean;
}

@InputType({ description: 'A name, tenant or size makes a new DRVM' })
export class RestoreBackupInput {
  @Field(() => ID, { nullable: true }) into?: string;
  @Field(() => Boolean, { nullable: true }) ifLost?: boolean;
  @Field(() => String, { nullable: true }) name?: string;
  @Field(() => String, { nullable: true }) tenant?: string;
  @Field(() => Float, { nullable: true }) cpu?: number;
  @Field(() => Int, { nullable: true }) memoryMiB?: number;
  @Field(() => Int, { nullable: true }) diskGiB?: number;
  @Field(() => Int, { nullable: true }) nodes?: number;
  @Field(() => Int, { nullable: true }) replicas?: number;
}

@InputType()
export class BackupRepositoryInput {
  @Field({ description: 'An absolute path on the API host, or s3:https://HOST/BUCKET' }) location!: string;
  @Field(() => String, { nullable: true }) password?: string;
  @Field(() => String, { nullable: true }) accessKeyId?: string;
  @Field(() => String, { nullable: true }) secretAccessKey?: string;
  @Field(() => String, { nullable: true }) region?: string;
}
