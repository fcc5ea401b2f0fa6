import { FileStat as FileStatView, ModeChange, TextFileView } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { ParsedArgs } from '../../platform/graphql/arguments.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { Path, Rename, SaveText, SetMode } from './file-requests.js';
import { FilesService } from './files.service.js';
import { TextFilesService } from './text-files.service.js';

const FileStat = objectType('FileStat', FileStatView);
const ModeChangeObject = objectType('ModeChange', ModeChange);
const TextFile = objectType('TextFile', TextFileView);

@Resolver()
export class FilesResolver {
  constructor(
    private readonly fileService: FilesService,
    private readonly texts: TextFilesService,
  ) {}

  @Query(() => [FileStat])
  files(
    @Reader() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args('path') path: string,
  ): Promise<FileStatView[]> {
    return this.fileService.list(actor, drvm, path);
  }

  @Query(() => FileStat)
  file(
    @Reader() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args('path') path: string,
  ): Promise<FileStatView> {
    return this.fileService.stat(actor, drvm, Path.parse(path));
  }

  @Query(() => TextFile, { description: 'The first 1 MiB of a file, as text' })
  textFile(
    @Reader() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args('path') path: string,
  ): Promise<TextFileView> {
    return this.texts.read(actor, drvm, Path.parse(path));
  }

  @Mutation(() => TextFile, {
    description: 'Fails with StaleGeneration if the file has changed since it was read',
  })
  saveTextFile(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @ParsedArgs(SaveText) request: z.infer<typeof SaveText>,
  ): Promise<TextFileView> {
    return this.texts.save(actor, drvm, request);
  }

  @Mutation(() => FileStat)
  makeDirectory(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args('path') path: string,
    @Args('parents', { type: () => Boolean, defaultValue: false }) parents: boolean,
  ): Promise<FileStatView> {
    return this.fileService.makeDirectory(actor, drvm, Path.parse(path), parents);
  }

  @Mutation(() => FileStat)
  renameFile(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @ParsedArgs(Rename) request: z.infer<typeof Rename>,
  ): Promise<FileStatView> {
    return this.fileService.rename(actor, drvm, request);
  }

  @Mutation(() => ModeChangeObject, { description: 'As chmod, in a DRVM whose people have accounts' })
  setFileMode(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @ParsedArgs(SetMode) request: z.infer<typeof SetMode>,
  ): Promise<ModeChange> {
    return this.fileService.setMode(actor, drvm, request);
  }

  @Mutation(() => String, { description: 'Returns the path that was removed' })
  async removeFile(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args('path') path: string,
    @Args('recursive', { type: () => Boolean, defaultValue: false }) recursive: boolean,
  ): Promise<string> {
    await this.fileService.remove(actor, drvm, Path.parse(path), recursive);
    return path;
  }
}
