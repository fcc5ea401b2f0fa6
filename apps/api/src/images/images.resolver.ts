import { ImageView } from '@drvs/contracts';
import { Args, ArgsType, Field, Float, ID, Mutation, Query, Resolver } from '@nestjs/graphql';
import { Operation, operationObject } from '../operations/operations.types.js';
import type { Actor } from '../platform/access/actor.js';
import { ParsedArg } from '../platform/graphql/arguments.js';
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

@ArgsType()
class ImageArgs extends ConnectionArgs {
  @Field(() => ID, { nullable: true }) tenant?: string;
}

@Resolver()
export class ImagesResolver {
  constructor(private readonly service: ImagesService) {}

  @Query(() => ImageConnection)
  async images(@Reader() actor: Actor, @Args() args: ImageArgs): Promise<Connection<Image>> {
    return connection(
      await this.service.list(actor, { ...pageQuery(args), tenant: args.tenant ?? undefined }),
      'id',
    );
  }

  @Query(() => Image)
  image(@Reader() actor: Actor, @IdArg('image') image: string): Promise<Image> {
    return this.service.show(actor, image);
  }

  @Mutation(() => Operation)
  async captureImage(
    @Changer() actor: Actor,
    @ParsedArg('input', CaptureImageInput) input: CaptureImage,
  ): Promise<Operation> {
    return operationObject(await this.service.capture(actor, input));
  }

  @Mutation(() => Operation)
  async pullImage(
    @Changer() actor: Actor,
    @ParsedArg('input', PullImageInput) input: PullImage,
  ): Promise<Operation> {
    return operationObject(await this.service.pull(actor, input));
  }

  @Mutation(() => Operation)
  async buildImage(
    @Changer() actor: Actor,
    @ParsedArg('input', BuildImageInput) input: BuildImage,
  ): Promise<Operation> {
    return operationObject(await this.service.build(actor, input));
  }

  @Mutation(() => Operation)
  async deleteImage(@Changer() actor: Actor, @IdArg('image') image: string): Promise<Operation> {
    return operationObject(await this.service.remove(actor, image));
  }
}
