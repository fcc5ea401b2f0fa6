import { ImageView } from '@drvs/contracts';
import { Args, Float, ID, Mutation, Query, Resolver } from '@nestjs/graphql';
import { Operation } from '../operations/operations.types.js';
import type { Actor } from '../platform/access/actor.js';
import { OptionalArg, ParsedArg } from '../platform/graphql/arguments.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  connectionOf,
  pageQuery,
} from '../platform/graphql/connections.js';
import { Changer, Reader } from '../platform/graphql/current-actor.js';
import { inputType, objectType } from '../platform/graphql/derived-types.js';
import { IdArg } from '../platform/graphql/id-argument.js';
import { BuildImage, CaptureImage, PullImage } from './image-requests.js';
import { ImagesService } from './images.service.js';

const Image = objectType(
  'Image',
  ImageView.describe('A root file system for linux DRVMs, or a disk for vm DRVMs'),
  {
    sizeBytes: Float,
    disk: 'ImageDisk',
  },
);
type Image = InstanceType<typeof Image>;
const ImageConnection = connectionOf(Image);

const PullImageInput = inputType('PullImageInput', PullImage);
const CaptureImageInput = inputType('CaptureImageInput', CaptureImage);
const BuildImageInput = inputType('BuildImageInput', BuildImage);

@Resolver()
export class ImagesResolver {
  constructor(private readonly service: ImagesService) {}

  @Query(() => ImageConnection)
  async images(
    @Reader() actor: Actor,
    @Args() args: ConnectionArgs,
    @OptionalArg('tenant', ID) tenant?: string,
  ): Promise<Connection<Image>> {
    return connection(await this.service.list(actor, { ...pageQuery(args), tenant }), 'id');
  }

  @Query(() => Image)
  image(@Reader() actor: Actor, @IdArg('image') image: string): Promise<Image> {
    return this.service.show(actor, image);
  }

  @Mutation(() => Operation)
  captureImage(
    @Changer() actor: Actor,
    @ParsedArg('input', CaptureImageInput) input: CaptureImage,
  ): Promise<Operation> {
    return this.service.capture(actor, input);
  }

  @Mutation(() => Operation)
  pullImage(
    @Changer() actor: Actor,
    @ParsedArg('input', PullImageInput) input: PullImage,
  ): Promise<Operation> {
    return this.service.pull(actor, input);
  }

  @Mutation(() => Operation)
  buildImage(
    @Changer() actor: Actor,
    @ParsedArg('input', BuildImageInput) input: BuildImage,
  ): Promise<Operation> {
    return this.service.build(actor, input);
  }

  @Mutation(() => Operation)
  deleteImage(@Changer() actor: Actor, @IdArg('image') image: string): Promise<Operation> {
    return this.service.remove(actor, image);
  }
}
