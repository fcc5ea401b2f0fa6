import { graphql } from './document';

export const ConsolesQuery = graphql(`
  query Consoles($drvm: ID!) {
    consoles(drvm: $drvm) {
      console
      command
    }
  }
`);

export const OpenConsoleMutation = graphql(`
  mutation OpenConsole($drvm: ID!) {
    openConsole(drvm: $drvm) {
      console
    }
  }
`);

export const ConsoleTicketMutation = graphql(`
  mutation ConsoleTicket($drvm: ID!, $console: Int!) {
    consoleTicket(drvm: $drvm, console: $console) {
      ticket
    }
  }
`);

export const CloseConsoleMutation = graphql(`
  mutation CloseConsole($drvm: ID!, $console: Int!) {
    closeConsole(drvm: $drvm, console: $console)
  }
`);
