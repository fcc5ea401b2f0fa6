import { EnvironmentPlanView, EnvironmentView } from '@drvs/contracts';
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
import { BuildEnvironment, EnvironmentChoice, Software } from './environment-requests.js';
import { EnvironmentsService } from './environments.service.js';

const Environment = objectType('Environment', EnvironmentView, { sizeBytes: Float });
const EnvironmentConnection = connectionOf(Environment);
const EnvironmentPlan = objectType('EnvironmentPlan', EnvironmentPlanView);
const BuildEnvironmentInput = inputType('BuildEnvironmentInput', BuildEnvironment);
export const SoftwareInput = inputType('SoftwareInput', Software);

@Resolver()
export class EnvironmentsResolver {
  constructor(private readonly service: EnvironmentsService) {}

  @Query(() => EnvironmentConnection, { description: 'Software environments, built from conda-forge' })
  async environments(
    @Reader() actor: Actor,
    @Args() args: ConnectionArgs,
    @OptionalArg('tenant', ID) tenant?: string,
  ): Promise<Connection<EnvironmentView>> {
    return connection(await this.service.list(actor, { ...pageQuery(args), tenant }), 'id');
  }

  @Query(() => Environment)
  environment(@Reader() actor: Actor, @IdArg('environment') environment: string): Promise<EnvironmentView> {
    return this.service.show(actor, environment);
  }

  @Mutation(() => EnvironmentPlan, {
    description: 'Shows how a list or an environment.yml is read; nothing is built',
  })
  planEnvironment(
    @Changer() actor: Actor,
    @ParsedArg('input', SoftwareInput) input: Software,
  ): Promise<EnvironmentPlanView> {
    return this.service.plan(actor, input);
  }

  @Mutation(() => Operation, {
    description: 'Builds an environment, or with `replace` the next version of one that has this name',
  })
  buildEnvironment(
    @Changer() actor: Actor,
    @ParsedArg('input', BuildEnvironmentInput) input: BuildEnvironment,
  ): Promise<Operation> {
    return this.service.build(actor, input);
  }

  @Mutation(() => Operation, {
    description: 'Installs the current version again in the storage pools that lack it',
  })
  repairEnvironment(@Changer() actor: Actor, @IdArg('environment') environment: string): Promise<Operation> {
    return this.service.repair(actor, environment);
  }

  @Mutation(() => Operation)
  deleteEnvironment(@Changer() actor: Actor, @IdArg('environment') environment: string): Promise<Operation> {
    return this.service.remove(actor, environment);
  }

  @Mutation(() => Boolean, { description: 'Without an environment, the DRVM loses the one that it has' })
  async setDrvmEnvironment(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @OptionalArg('environment', String) environment?: string,
  ): Promise<boolean> {
    await this.service.assign(
      actor,
      drvm,
      EnvironmentChoice.parse({ environment: environment ?? null }).environment,
    );
    return true;
  }
}
