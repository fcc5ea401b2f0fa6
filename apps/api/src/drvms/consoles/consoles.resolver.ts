import { OpenConsole } from '@drvs/contracts';
import { Args, ID, Int, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { ConsolesService } from './consoles.service.js';
import { Console, ConsoleTicket } from './consoles.types.js';

@Resolver(() => Console)
export class ConsolesResolver {
  constructor(private readonly service: ConsolesService) {}

  @Query(() => [Console])
  consoles(@Reader() actor: Actor, @Args('drvm', { type: () => ID }) drvm: string): Promise<Console[]> {
    return this.service.list(actor, drvm);
  }

  @Mutation(() => Console, { description: 'Without a command, a login shell' })
  openConsole(
    @Changer() actor: Actor,
    @Args('drvm', { type: () => ID }) drvm: string,
    @Args('command', { type: () => [String], nullable: true }) command: string[] | null,
  ): Promise<Console> {
    return this.service.open(actor, drvm, OpenConsole.parse({ command: command ?? [] }));
  }

  @Mutation(() => ConsoleTicket)
  consoleTicket(
    @Changer() actor: Actor,
    @Args('drvm', { type: () => ID }) drvm: string,
    @Args('console', { type: () => Int }) console: number,
  ): Promise<ConsoleTicket> {
    return this.service.ticket(actor, drvm, console);
  }

  @Mutation(() => Boolean, { description: 'Hangs up: what runs there is told by SIGHUP' })
  async closeConsole(
    @Changer() actor: Actor,
    @Args('drvm', { type: () => ID }) drvm: string,
    @Args('console', { type: () => Int }) console: number,
  ): Promise<boolean> {
    await this.service.close(actor, drvm, console);
    return true;
  }
}
