import { RecoveryCodesView, TotpSetupView } from '@drvs/contracts';
import { Delete, Param, Post, Req } from '@nestjs/common';
import type { FastifyRequest } from 'fastify';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { Public } from '../../platform/access/public.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { Code, Login } from '../auth/auth.controller.js';
import { TotpService } from './totp.service.js';

export const TotpSetup = Login.omit({ code: true });
export const TotpConfirmation = Login.extend({ code: Code });
export const WithCode = z.strictObject({ code: Code });

@RestController('api/v1', 'auth')
export class TotpController {
  constructor(private readonly totp: TotpService) {}

  @Public()
  @Post('auth/totp/setup')
  @Endpoint({
    summary: 'Start setting up two-factor authentication; returns the secret',
    response: TotpSetupView,
    problems: ['NotAuthenticated', 'AccountInactive', 'StateConflict'],
    isPublic: true,
  })
  setUp(
    @ParsedBody(TotpSetup) body: z.infer<typeof TotpSetup>,
    @Req() request: FastifyRequest,
  ): Promise<TotpSetupView> {
    return this.totp.setUp(body, request.ip);
  }

  @Public()
  @Post('auth/totp/enable')
  @Endpoint({
    summary: 'Turn two-factor authentication on with a first code; returns the recovery codes',
    response: RecoveryCodesView,
    problems: ['NotAuthenticated', 'AccountInactive', 'StateConflict', 'CodeRejected'],
    isPublic: true,
  })
  enable(
    @ParsedBody(TotpConfirmation) body: z.infer<typeof TotpConfirmation>,
    @Req() request: FastifyRequest,
  ): Promise<RecoveryCodesView> {
    return this.totp.enable(body, request.ip);
  }

  @Post('auth/totp/recovery-codes')
  @Endpoint({
    summary: 'Replace your recovery codes',
    response: RecoveryCodesView,
    problems: ['StateConflict', 'CodeRejected'],
  })
  renew(
    @CurrentActor() actor: Actor,
    @ParsedBody(WithCode) { code }: z.infer<typeof WithCode>,
  ): Promise<RecoveryCodesView> {
    return this.totp.renewRecoveryCodes(actor, code);
  }

  @Post('auth/totp/disable')
  @Endpoint({
    summary: 'Turn your two-factor authentication off',
    status: 204,
    problems: ['StateConflict', 'CodeRejected'],
  })
  disable(
    @CurrentActor() actor: Actor,
    @ParsedBody(WithCode) { code }: z.infer<typeof WithCode>,
  ): Promise<void> {
    return this.totp.disable(actor, code);
  }

  @Delete('users/:user/totp')
  @Endpoint({
    summary: "Turn another user's two-factor authentication off, and end their sessions",
    status: 204,
    problems: ['StaleGeneration'],
    idempotent: true,
  })
  reset(@CurrentActor() actor: Actor, @Param('user') user: string): Promise<void> {
    return this.totp.reset(actor, user);
  }
}
