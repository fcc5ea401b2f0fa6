import { Module } from '@nestjs/common';
import { Admissions } from './admission.service.js';
import { DirectorySignIn } from './directory-sign-in.service.js';
import { DirectoryWatch } from './directory-watch.js';
import { SingleSignOnController } from './single-sign-on.controller.js';
import { SingleSignOn } from './single-sign-on.service.js';

@Module({
  controllers: [SingleSignOnController],
  providers: [Admissions, DirectorySignIn, DirectoryWatch, SingleSignOn],
  exports: [SingleSignOn],
})
export class SingleSignOnModule {}
