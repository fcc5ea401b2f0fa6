import { graphql } from './document';

export const AlertRulesQuery = graphql(`
  query AlertRules($first: Int) {
    alertRules(first: $first) {
      nodes {
        id
        name
        tenant
        metric
        comparison
        threshold
        clearThreshold
        forSeconds
        severity
        subject
        mailTo
        webhooks
        enabled
        isDefault
      }
    }
  }
`);

export const CreateAlertRuleMutation = graphql(`
  mutation CreateAlertRule($input: NewAlertRuleInput!) {
    createAlertRule(input: $input) {
      id
    }
  }
`);

export const ChangeAlertRuleMutation = graphql(`
  mutation ChangeAlertRule($rule: String!, $input: AlertRuleChangeInput!) {
    changeAlertRule(rule: $rule, input: $input) {
      id
    }
  }
`);

export const DeleteAlertRuleMutation = graphql(`
  mutation DeleteAlertRule($rule: String!) {
    deleteAlertRule(rule: $rule)
  }
`);
