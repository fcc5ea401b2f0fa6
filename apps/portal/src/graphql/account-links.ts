import { graphql } from './document';

export const CreateAccountLinkMutation = graphql(`
  mutation CreateAccountLink($user: String!, $input: AccountLinkInput!) {
    createAccountLink(user: $user, input: $input) {
      url
      mailedTo
      expiresAt
    }
  }
`);

export const RequestPasswordResetMutation = graphql(`
  mutation RequestPasswordReset($name: String!, $language: String) {
    requestPasswordReset(name: $name, language: $language)
  }
`);

export const AccountLinkQuery = graphql(`
  query AccountLink($token: String!) {
    accountLink(token: $token) {
      user
      purpose
      course
    }
  }
`);

export const UseAccountLinkMutation = graphql(`
  mutation UseAccountLink($token: String!, $password: String!) {
    useAccountLink(token: $token, password: $password) {
      user
    }
  }
`);
