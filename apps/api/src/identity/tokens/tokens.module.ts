import { Module } from '@nestjs/common';
import { RevokedHostTokens } from './revoked-host-tokens.js';
import { TokensController } from './tokens.controller.js';
import { TokensService } from './tokens.service.js';

@Module({
  controllers: [TokensController],
  providers: [TokensService, RevokedHostTokens],
  exports: [TokensService],
})
export class TokensModule {}
