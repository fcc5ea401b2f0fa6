import { Module } from '@nestjs/common';
import { AccountProof } from './account-proof.js';
import { UsersController } from './users.controller.js';
import { UsersService } from './users.service.js';

@Module({ controllers: [UsersController], providers: [AccountProof, UsersService], exports: [UsersService] })
export class UsersModule {}
