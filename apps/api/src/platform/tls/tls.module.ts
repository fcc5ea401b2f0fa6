import { Global, Module } from '@nestjs/common';
import { ApiAuthority } from './api-authority.js';
import { AuthorityController } from './authority.controller.js';
import { ServerCertificates } from './server-certificates.js';

@Global()
@Module({
  controllers: [AuthorityController],
  providers: [ApiAuthority, ServerCertificates],
  exports: [ApiAuthority, ServerCertificates],
})
export class TlsModule {}
