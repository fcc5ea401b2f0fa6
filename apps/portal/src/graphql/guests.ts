import { graphql } from './document';

export const GuestsQuery = graphql(`
  query Guests($drvm: ID!) {
    guests(drvm: $drvm) {
      name
      state
      node
      address
      accelerator
      localMemoryMiB
      remoteMemoryMiB
      pagingBytesPerSecond
    }
  }
`);

export const ControlGuestMutation = graphql(`
  mutation ControlGuest($drvm: ID!, $guest: ID!, $action: String!) {
    controlGuest(drvm: $drvm, guest: $guest, action: $action) {
      name
    }
  }
`);
