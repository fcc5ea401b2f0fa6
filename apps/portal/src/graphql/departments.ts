import { graphql } from './document';
import './fragments';

graphql(`
  fragment DepartmentFields on Tenant {
    id
    name
    generation
    allowedDvos
    quota {
      cpu
      memoryMiB
      diskGiB
    }
    used {
      ...AmountFields
    }
  }
`);

/** What each department may have and holds. */
export const QuotasQuery = graphql(`
  query Quotas {
    tenants(first: 100) {
      nodes {
        ...DepartmentFields
      }
    }
  }
`);

export const PeopleQuery = graphql(`
  query People($after: String) {
    users(first: 500, after: $after) {
      pageInfo {
        hasNextPage
        endCursor
      }
      nodes {
        id
        name
        role
        tenant
        displayName
        email
        state
        expiresAt
        hasTotp
        oidcSubject
        linksByName
        siteAccount
        restricted
        needsRestriction
        createdAt
      }
    }
  }
`);

export const CreateDepartmentMutation = graphql(`
  mutation CreateDepartment($name: String!, $quota: QuotaInput) {
    createTenant(name: $name, quota: $quota) {
      id
    }
  }
`);

export const CreateUserMutation = graphql(`
  mutation CreateUser($input: CreateUserInput!) {
    createUser(input: $input) {
      id
      name
      password
    }
  }
`);

export const SetQuotaMutation = graphql(`
  mutation SetQuota($tenant: String!, $quota: QuotaInput!) {
    setQuota(tenant: $tenant, quota: $quota) {
      ...DepartmentFields
    }
  }
`);

export const AllowDvosMutation = graphql(`
  mutation AllowDvos($tenant: ID!, $allowedDvos: [String!]!, $generation: Int) {
    setTenant(tenant: $tenant, allowedDvos: $allowedDvos, generation: $generation) {
      ...DepartmentFields
    }
  }
`);

export const RemoveDepartmentMutation = graphql(`
  mutation RemoveDepartment($name: String!) {
    removeTenant(name: $name)
  }
`);

/** Other rights, profile, expiry or password. */
export const ChangeUserMutation = graphql(`
  mutation ChangeUser($name: String!, $input: UserChangeInput!) {
    changeUser(name: $name, input: $input) {
      id
    }
  }
`);

export const RestrictCourseAccountsMutation = graphql(`
  mutation RestrictCourseAccounts {
    restrictCourseAccounts(input: {}) {
      users
    }
  }
`);

export const RemoveUserMutation = graphql(`
  mutation RemoveUser($name: String!) {
    removeUser(name: $name)
  }
`);
