import { Injectable, type OnModuleInit } from '@nestjs/common';
import { PrimaryService } from '../processes/primary.service.js';
import { ConsoleSession } from './console-session.js';
import { ConsolesService } from './consoles.service.js';
import { SocketAdmission } from './socket-admission.js';

const CONSOLE_PATH = '/api/v1/console';
const MAX_MESSAGE_BYTES = 1024 * 1024;

/** The WebSockets of consoles: each needs a ticket besides the credentials of its user. */
@Injectable()
export class ConsoleSockets implements OnModuleInit {
  constructor(
    private readonly admission: SocketAdmission,
    private readonly primary: PrimaryService,
    private readonly consoles: ConsolesService,
  ) {}

  onModuleInit(): void {
    this.admission.serve(CONSOLE_PATH, 'a console', MAX_MESSAGE_BYTES, async (actor, query) => {
      const { drvm, console } = await this.consoles.admit(actor, query.get('ticket') ?? '');
      return (socket) => new ConsoleSession(socket, this.primary, drvm, console);
    });
  }
}
