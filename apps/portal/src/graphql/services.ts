import { graphql } from './document';

export const ServicesQuery = graphql(`
  query Services($drvm: ID!) {
    services(drvm: $drvm) {
      name
      user
      command
      state
      reason
      detail
      detailText
      job
      nextStartAt
      restarts
      sharedWith
      application
    }
  }
`);

export const ServiceLogsQuery = graphql(`
  query ServiceLogs($drvm: ID!, $service: ID!) {
    serviceLogs(drvm: $drvm, service: $service) {
      text
    }
  }
`);

export const AddServiceMutation = graphql(`
  mutation AddService($drvm: ID!, $input: AddServiceInput!) {
    addService(drvm: $drvm, input: $input) {
      name
    }
  }
`);

export const ControlServiceMutation = graphql(`
  mutation ControlService($drvm: ID!, $service: ID!, $action: String!) {
    controlService(drvm: $drvm, service: $service, action: $action) {
      name
    }
  }
`);

export const CrontabQuery = graphql(`
  query Crontab($drvm: ID!) {
    crontab(drvm: $drvm) {
      text
      timeZone
    }
  }
`);

export const SetCrontabMutation = graphql(`
  mutation SetCrontab($drvm: ID!, $input: SetCrontabInput!) {
    setCrontab(drvm: $drvm, input: $input) {
      text
    }
  }
`);
