import { Module } from '@nestjs/common';
import { ProcessesModule } from '../processes/processes.module.js';
import { FileTreeController } from './file-tree.controller.js';
import { FileTreeService } from './file-tree.service.js';
import { FilesController } from './files.controller.js';
import { FilesService } from './files.service.js';
import { TextFilesService } from './text-files.service.js';

@Module({
  imports: [ProcessesModule],
  controllers: [FilesController, FileTreeController],
  providers: [FilesService, FileTreeService, TextFilesService],
  exports: [FilesService, FileTreeService, TextFilesService],
})
export class FilesModule {}
