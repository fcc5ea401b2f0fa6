import { Module } from '@nestjs/common';
import { SingleSignOnController } from './single-sign-on.controller.js';
import { SingleSignOn } from './single-sign-on.service.js';

@Module({ controllers: [SingleSignOnController], providers: [SingleSignOn], exports: [SingleSignOn] })
export class SingleSignOnModule {}
