import { graphql } from './document';

export const MeQuery = graphql(`
  query Me {
    me {
      id
      name
      role
      tenant
      viewUntil
      viewed
      csrfToken
    }
  }
`);

export const SiteQuery = graphql(`
  query Site {
    site {
      announcement
      supportUrl
      maintenanceAt
      sendsMail
      defaultDvos
      lacksLinux
      teaches
      usesJobs
    }
  }
`);

export const ViewAsMutation = graphql(`
  mutation ViewAs($tenant: String, $user: String) {
    viewAs(tenant: $tenant, user: $user) {
      id
    }
  }
`);

export const EndViewAsMutation = graphql(`
  mutation EndViewAs {
    endViewAs
  }
`);

/** What it is called that one may sign in by, besides a password. */
export const IdentityProviderQuery = graphql(`
  query IdentityProvider {
    identityProvider
    offersPasswordReset
  }
`);

export const LoginMutation = graphql(`
  mutation Login($name: String!, $password: String!, $code: String) {
    login(name: $name, password: $password, code: $code) {
      id
      csrfToken
    }
  }
`);

export const LogoutMutation = graphql(`
  mutation Logout {
    logout
  }
`);
