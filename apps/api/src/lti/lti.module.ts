import { Module } from '@nestjs/common';
import { CoursesModule } from '../courses/courses.module.js';
import { CourseLinksService } from './course-links.service.js';
import { GradebookService } from './gradebook.service.js';
import { LaunchService } from './launch.service.js';
import { LtiController } from './lti.controller.js';
import { LtiBrowserController } from './lti-browser.controller.js';
import { LtiLoop } from './lti-loop.js';
import { PlatformRosterService } from './platform-roster.service.js';
import { PlatformsService } from './platforms.service.js';

@Module({
  imports: [CoursesModule],
  controllers: [LtiController, LtiBrowserController],
  providers: [
    PlatformsService,
    CourseLinksService,
    LaunchService,
    PlatformRosterService,
    GradebookService,
    LtiLoop,
  ],
  exports: [PlatformsService, CourseLinksService, LaunchService],
})
export class LtiModule {}
