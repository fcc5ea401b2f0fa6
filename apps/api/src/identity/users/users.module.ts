import { Module } from '@nestjs/common';
import { AccountProof } from './account-proof.js';
import { CourseAccountsService } from './course-accounts.service.js';
import { RosterService } from './roster.service.js';
import { UsersController } from './users.controller.js';
import { UsersService } from './users.service.js';

@Module({
  controllers: [UsersController],
  providers: [AccountProof, CourseAccountsService, RosterService, UsersService],
  exports: [CourseAccountsService, RosterService, UsersService],
})
export class UsersModule {}
