import { Module } from '@nestjs/common';
import { Admissions } from './admission.service.js';
import { DirectorySignIn } from './directory-sign-in.service.js';
import { SingleSignOnController } from './single-sign-on.controller.js';
import { SingleSignOn } from './single-sign-on.service.js';

@Module({
  controllers: [SingleSignOnController],
  providers: [Admissions, DirectorySignIn, SingleSignOn],
  exports: [SingleSignOn],
})
export class SingleSignOnModule {}
