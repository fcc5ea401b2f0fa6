import { Module } from '@nestjs/common';
import { DepartmentsController } from './departments/departments.controller.js';
import { DepartmentsService } from './departments/departments.service.js';
import { FirstStart } from './first-start/first-start.service.js';
import { GroupsController } from './groups/groups.controller.js';
import { GroupsService } from './groups/groups.service.js';
import { QuotaRequestsController } from './quota-requests/quota-requests.controller.js';
import { QuotaRequestsService } from './quota-requests/quota-requests.service.js';
import { SessionsController } from './sessions/sessions.controller.js';
import { SessionsService } from './sessions/sessions.service.js';
import { Admissions } from './single-sign-on/admission.service.js';
import { DirectorySignIn } from './single-sign-on/directory-sign-in.service.js';
import { DirectoryWatch } from './single-sign-on/directory-watch.js';
import { SingleSignOnController } from './single-sign-on/single-sign-on.controller.js';
import { SingleSignOn } from './single-sign-on/single-sign-on.service.js';
import { TenantsController } from './tenants/tenants.controller.js';
import { TenantsService } from './tenants/tenants.service.js';
import { RevokedHostTokens } from './tokens/revoked-host-tokens.js';
import { TokensController } from './tokens/tokens.controller.js';
import { TokensService } from './tokens/tokens.service.js';
import { TotpController } from './totp/totp.controller.js';
import { TotpService } from './totp/totp.service.js';
import { AccountProof } from './users/account-proof.js';
import { CourseAccountsService } from './users/course-accounts.service.js';
import { RosterService } from './users/roster.service.js';
import { UsersController } from './users/users.controller.js';
import { UsersService } from './users/users.service.js';

const SERVICES = [
  CourseAccountsService,
  DepartmentsService,
  GroupsService,
  QuotaRequestsService,
  RosterService,
  SessionsService,
  SingleSignOn,
  TenantsService,
  TokensService,
  TotpService,
  UsersService,
];

/** Tenants, users and their credentials. Sign-in and account links have their own modules, which others import. */
@Module({
  controllers: [
    DepartmentsController,
    GroupsController,
    QuotaRequestsController,
    SessionsController,
    SingleSignOnController,
    TenantsController,
    TokensController,
    TotpController,
    UsersController,
  ],
  providers: [
    ...SERVICES,
    AccountProof,
    Admissions,
    DirectorySignIn,
    DirectoryWatch,
    FirstStart,
    RevokedHostTokens,
  ],
  exports: SERVICES,
})
export class IdentityModule {}
