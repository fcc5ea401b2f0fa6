import { Module } from '@nestjs/common';
import { LinksModule } from '../cluster/agents/links.module.js';
import { GuestsModule } from '../drvms/guests/guests.module.js';
import { OperationsModule } from '../operations/operations.module.js';
import { ImageCapture } from './image-capture.js';
import { ImageExecutor } from './image-executor.js';
import { ImagesController } from './images.controller.js';
import { ImagesService } from './images.service.js';

@Module({
  imports: [GuestsModule, LinksModule, OperationsModule],
  controllers: [ImagesController],
  providers: [ImageCapture, ImageExecutor, ImagesService],
  exports: [ImagesService],
})
export class ImagesModule {}
