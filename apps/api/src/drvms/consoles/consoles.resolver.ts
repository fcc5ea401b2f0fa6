import { ConsoleRow, ConsoleTicket as ConsoleTicketView, OpenConsole } from '@drvs/contracts';
import { Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { IntArg, OptionalArg } from '../../platform/graphql/arguments.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { ConsolesService } from './consoles.service.js';

const Console = objectType(
  'Console',
  ConsoleRow.describe('A terminal in a DRVM; it stays open when nobody is attached'),
);

const ConsoleTicket = objectType('ConsoleTicket', ConsoleTicketView);

@Resolver(() => Console)
export class ConsolesResolver {
  constructor(private readonly service: ConsolesService) {}

  @Query(() => [Console])
  consoles(@Reader() actor: Actor, @IdArg('drvm') drvm: string): Promise<ConsoleRow[]> {
    return this.service.list(actor, drvm);
  }

  @Mutation(() => Console, { description: 'Without a command, a login shell' })
  openConsole(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @OptionalArg('command', [String]) command: string[] | undefined,
    @OptionalArg('login', Boolean, OpenConsole.shape.login.description) login: boolean | undefined,
  ): Promise<ConsoleRow> {
    return this.service.open(actor, drvm, OpenConsole.parse({ command: command ?? [], login: login }));
  }

  @Mutation(() => ConsoleTicket)
  consoleTicket(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @IntArg('console') console: number,
  ): Promise<ConsoleTicketView> {
    return this.service.ticket(actor, drvm, console);
  }

  @Mutation(() => Boolean, { description: "Hangs up; the console's programs get SIGHUP" })
  async closeConsole(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @IntArg('console') console: number,
  ): Promise<boolean> {
    await this.service.close(actor, drvm, console);
    return true;
  }
}
