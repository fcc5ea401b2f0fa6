import { Module } from '@nestjs/common';
import { DrvmsModule } from '../drvms/lifecycle/drvms.module.js';
import { ProcessesModule } from '../drvms/processes/processes.module.js';
import { TemplatesModule } from '../drvms/templates/templates.module.js';
import { EnvironmentsModule } from '../environments/environments.module.js';
import { LinksModule } from '../identity/links/links.module.js';
import { OperationsModule } from '../operations/operations.module.js';
import { AssignmentsService } from './assignments.service.js';
import { CollectionService } from './collection.service.js';
import { CourseEnvironmentService } from './course-environment.service.js';
import { CourseFilesController } from './course-files.controller.js';
import { CoursePeopleService } from './course-people.service.js';
import { CourseQuotasService } from './course-quotas.service.js';
import { CourseSetupController } from './course-setup.controller.js';
import { CoursesController } from './courses.controller.js';
import { CoursesService } from './courses.service.js';
import { DeadlineLoop } from './deadline-loop.js';
import { DrvmVisits } from './drvm-visits.js';
import { EnrolmentService } from './enrolment.service.js';
import { FeedbackController } from './feedback.controller.js';
import { FeedbackService } from './feedback.service.js';
import { HandOutLoop } from './hand-out-loop.js';
import { HandOutsService } from './hand-outs.service.js';
import { OpenExecutor } from './open-executor.js';
import { TeachingController } from './teaching.controller.js';

@Module({
  imports: [DrvmsModule, EnvironmentsModule, LinksModule, OperationsModule, ProcessesModule, TemplatesModule],
  controllers: [
    CoursesController,
    CourseFilesController,
    TeachingController,
    FeedbackController,
    CourseSetupController,
  ],
  providers: [
    CoursesService,
    EnrolmentService,
    HandOutsService,
    HandOutLoop,
    CollectionService,
    DrvmVisits,
    OpenExecutor,
    AssignmentsService,
    CoursePeopleService,
    DeadlineLoop,
    FeedbackService,
    CourseEnvironmentService,
    CourseQuotasService,
  ],
  exports: [
    CourseEnvironmentService,
    CourseQuotasService,
    FeedbackService,
    AssignmentsService,
    CoursePeopleService,
    CoursesService,
    EnrolmentService,
    HandOutsService,
  ],
})
export class CoursesModule {}
