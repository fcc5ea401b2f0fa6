import { Module } from '@nestjs/common';
import { ProcessesModule } from '../processes/processes.module.js';
import { DrvmStateModule } from '../state/drvm-state.module.js';
import { ProjectsController } from './projects.controller.js';
import { ProjectsService } from './projects.service.js';

@Module({
  imports: [DrvmStateModule, ProcessesModule],
  controllers: [ProjectsController],
  providers: [ProjectsService],
  exports: [ProjectsService],
})
export class ProjectsModule {}
