import { ExpiryNoticeView, FinalBackupView } from '@drvs/contracts';
import { Float, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { FinalBackupsService } from './final-backups.service.js';

const ExpiryNotice = objectType('ExpiryNotice', ExpiryNoticeView);
const FinalBackup = objectType('FinalBackup', FinalBackupView, { bytes: Float });

@Resolver()
export class FinalBackupsResolver {
  constructor(private readonly backups: FinalBackupsService) {}

  @Query(() => [ExpiryNotice], {
    description:
      "The caller's notices of leases and classes that end, and of DRVMs that are deleted after their leases",
  })
  expiryNotices(@Reader() actor: Actor): Promise<ExpiryNoticeView[]> {
    return this.backups.notices(actor);
  }

  @Query(() => [FinalBackup], {
    description: 'The backups of DRVMs that were deleted after their leases, which the caller may download',
  })
  finalBackups(@Reader() actor: Actor): Promise<FinalBackupView[]> {
    return this.backups.list(actor);
  }
}
