import { AuthorityView, DrvsError } from '@drvs/contracts';
import { Get, Res } from '@nestjs/common';
import type { FastifyReply } from 'fastify';
import { Public } from '../access/public.js';
import { Endpoint, RestController } from '../openapi/endpoint.js';
import { ApiAuthority } from './api-authority.js';

const CERTIFICATE_TYPE = 'application/x-x509-ca-cert';

@RestController('api/v1', 'auth')
export class AuthorityController {
  constructor(private readonly authority: ApiAuthority) {}

  @Public()
  @Get('authority')
  @Endpoint({
    summary: "The authority of the cluster's own TLS certificates",
    response: AuthorityView,
    problems: ['NotFound'],
    isPublic: true,
  })
  async show(): Promise<AuthorityView> {
    const view = await this.authority.view();
    if (view !== null) return view;
    throw new DrvsError('NotFound', 'this API does not serve TLS itself, so it has no authority', {
      hint: 'Start it with DRVS_TLS=on.',
    });
  }

  @Public()
  @Get('authority.crt')
  @Endpoint({
    summary: 'Download the certificate of that authority, for a browser',
    media: { type: CERTIFICATE_TYPE },
    problems: ['NotFound'],
    isPublic: true,
  })
  async download(@Res({ passthrough: true }) reply: FastifyReply): Promise<string> {
    const { certificate } = await this.show();
    reply.type(CERTIFICATE_TYPE).header('content-disposition', 'attachment; filename="drvs-authority.crt"');
    return `${certificate}\n`;
  }
}
