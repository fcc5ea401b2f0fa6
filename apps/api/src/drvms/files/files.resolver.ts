import { Args, ID, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Reader } from '../../platform/graphql/current-actor.js';
import { FilesService } from './files.service.js';
import { FileStat } from './files.types.js';

@Resolver()
export class FilesResolver {
  constructor(private readonly fileService: FilesService) {}

  @Query(() => [FileStat])
  files(
    @Reader() actor: Actor,
    @Args('drvm', { type: () => ID }) drvm: string,
    @Args('path') path: string,
  ): Promise<FileStat[]> {
    return this.fileService.list(actor, drvm, path);
  }
}
