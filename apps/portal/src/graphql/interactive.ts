import { graphql } from './document';

export const OpenApplicationMutation = graphql(`
  mutation OpenApplication($drvm: String!, $application: String!, $job: ApplicationJobInput) {
    openApplication(drvm: $drvm, application: $application, job: $job) {
      state
      position
      url
      job
      reason
    }
  }
`);

export const ApplicationsQuery = graphql(`
  query Applications($drvm: ID!) {
    applications(drvm: $drvm) {
      name
      title
      state
      job
      isOutdated
    }
  }
`);

export const StopApplicationMutation = graphql(`
  mutation StopApplication($drvm: String!, $application: String!) {
    stopApplication(drvm: $drvm, application: $application)
  }
`);

export const WakeDrvmMutation = graphql(`
  mutation WakeDrvm($drvm: String!) {
    wakeDrvm(drvm: $drvm) {
      state
      position
      url
    }
  }
`);

export const SshQuery = graphql(`
  query SshAccess {
    sshServer {
      port
      fingerprint
    }
    sshKeys {
      id
      name
      fingerprint
      lastUsedAt
    }
  }
`);

export const AddSshKeyMutation = graphql(`
  mutation AddSshKey($key: String!) {
    addSshKey(key: $key) {
      id
    }
  }
`);

export const RemoveSshKeyMutation = graphql(`
  mutation RemoveSshKey($id: ID!) {
    removeSshKey(id: $id)
  }
`);
