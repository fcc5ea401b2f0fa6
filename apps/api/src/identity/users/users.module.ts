import { Module } from '@nestjs/common';
import { AccountProof } from './account-proof.js';
import { RosterService } from './roster.service.js';
import { UsersController } from './users.controller.js';
import { UsersService } from './users.service.js';

@Module({
  controllers: [UsersController],
  providers: [AccountProof, RosterService, UsersService],
  exports: [RosterService, UsersService],
})
export class UsersModule {}
