import { Global, Module } from '@nestjs/common';
import { APP_GUARD } from '@nestjs/core';
import { AuthController } from './auth.controller.js';
import { AuthGuard } from './auth.guard.js';
import { AuthService } from './auth.service.js';
import { CredentialWatch } from './credential-watch.js';
import { LoginThrottle } from './login-throttle.js';
import { SecondFactor } from './second-factor.js';
import { LOGIN_THROTTLE, SignInService } from './sign-in.service.js';
import { ViewerService } from './viewer.service.js';

@Global()
@Module({
  controllers: [AuthController],
  providers: [
    AuthService,
    SignInService,
    ViewerService,
    CredentialWatch,
    SecondFactor,
    { provide: LOGIN_THROTTLE, useFactory: () => new LoginThrottle() },
    { provide: APP_GUARD, useClass: AuthGuard },
  ],
  exports: [AuthService, SignInService, ViewerService, CredentialWatch, SecondFactor],
})
export class AuthModule {}
