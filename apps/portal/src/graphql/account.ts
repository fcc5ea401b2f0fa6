import { graphql } from './document';

export const TokensQuery = graphql(`
  query Tokens($first: Int) {
    tokens(first: $first) {
      nodes {
        id
        name
        role
        tenant
        drvm
        access
        expiresAt
        lastUsedAt
      }
    }
  }
`);

export const TokenDrvmsQuery = graphql(`
  query TokenDrvms {
    drvms(first: 500) {
      nodes {
        id
        name
        tenant
      }
    }
  }
`);

export const FingerprintQuery = graphql(`
  query Fingerprint {
    authority {
      fingerprint
    }
  }
`);

export const CreateTokenMutation = graphql(`
  mutation CreateToken($name: String!, $role: String, $tenant: String, $drvm: ID, $access: String, $expiresInDays: Float) {
    createToken(name: $name, role: $role, tenant: $tenant, drvm: $drvm, access: $access, expiresInDays: $expiresInDays) {
      token
    }
  }
`);

export const RevokeTokenMutation = graphql(`
  mutation RevokeToken($id: ID!) {
    revokeToken(id: $id)
  }
`);

export const ProfileQuery = graphql(`
  query Profile($name: String!) {
    user(name: $name) {
      id
      displayName
      email
      hasTotp
      oidcSubject
      linksByName
      siteAccount
    }
  }
`);

export const SessionsQuery = graphql(`
  query Sessions($user: String!) {
    sessions(user: $user) {
      id
      isCurrent
      address
      userAgent
      createdAt
      lastUsedAt
    }
  }
`);

export const EndSessionMutation = graphql(`
  mutation EndSession($user: String!, $id: ID!) {
    endSession(user: $user, id: $id)
  }
`);

export const EndSessionsMutation = graphql(`
  mutation EndSessions($user: String!) {
    endSessions(user: $user)
  }
`);
