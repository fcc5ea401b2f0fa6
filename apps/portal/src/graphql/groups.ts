import { graphql } from './document';

export const GroupsQuery = graphql(`
  query Groups {
    groups(first: 500) {
      nodes {
        id
        name
        tenant
        members
      }
    }
  }
`);

export const CreateGroupMutation = graphql(`
  mutation CreateGroup($input: NewGroupInput!) {
    createGroup(input: $input) {
      id
    }
  }
`);

export const ChangeGroupMutation = graphql(`
  mutation ChangeGroup($group: ID!, $input: GroupChangeInput!) {
    changeGroup(group: $group, input: $input) {
      id
    }
  }
`);

export const DeleteGroupMutation = graphql(`
  mutation DeleteGroup($group: ID!) {
    deleteGroup(group: $group)
  }
`);

export const SelfServiceQuery = graphql(`
  query SelfService($tenant: ID!) {
    selfService(tenant: $tenant) {
      personalQuota {
        drvms
        cpu
        memoryMiB
        diskGiB
      }
    }
  }
`);

export const SetSelfServiceMutation = graphql(`
  mutation SetSelfService($tenant: ID!, $quota: PersonalQuotaInput, $base: PersonalQuotaInput) {
    setSelfService(tenant: $tenant, quota: $quota, base: $base) {
      tenant
    }
  }
`);
