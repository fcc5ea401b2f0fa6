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
      hasAgent
      warning
      warningText
    }
  }
`);

export const ConfigureGuestsMutation = graphql(`
  mutation ConfigureGuests($drvm: ID!, $shutdownSeconds: Int, $firmware: String, $diskBus: String, $networkCard: String, $osType: String, $userData: String) {
    configureGuests(drvm: $drvm, shutdownSeconds: $shutdownSeconds, firmware: $firmware, diskBus: $diskBus, networkCard: $networkCard, osType: $osType, userData: $userData) {
      shutdownSeconds
    }
  }
`);

export const ControlGuestMutation = graphql(`
  mutation ControlGuest($drvm: ID!, $guest: ID!, $action: String!, $force: Boolean) {
    controlGuest(drvm: $drvm, guest: $guest, action: $action, force: $force) {
      name
    }
  }
`);
