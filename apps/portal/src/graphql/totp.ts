import { graphql } from './document';

export const SetUpTotpMutation = graphql(`
  mutation SetUpTotp($name: String!, $password: String!) {
    setUpTotp(name: $name, password: $password) {
      secret
      uri
    }
  }
`);

export const EnableTotpMutation = graphql(`
  mutation EnableTotp($name: String!, $password: String!, $code: String!) {
    enableTotp(name: $name, password: $password, code: $code)
  }
`);

export const RenewRecoveryCodesMutation = graphql(`
  mutation RenewRecoveryCodes($code: String!) {
    renewRecoveryCodes(code: $code)
  }
`);

export const DisableTotpMutation = graphql(`
  mutation DisableTotp($code: String!) {
    disableTotp(code: $code)
  }
`);

export const ResetTotpMutation = graphql(`
  mutation ResetTotp($user: String!) {
    resetTotp(user: $user)
  }
`);
