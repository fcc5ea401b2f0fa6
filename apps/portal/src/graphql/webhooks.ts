import { graphql } from './document';

export const WebhooksQuery = graphql(`
  query Webhooks($first: Int) {
    webhooks(first: $first) {
      nodes {
        id
        tenant
        url
        events
        description
        enabled
        state
        pending
        dead
        lastSuccessAt
        lastError
        lastErrorText
      }
    }
  }
`);

export const CreateWebhookMutation = graphql(`
  mutation CreateWebhook($input: NewWebhookInput!) {
    createWebhook(input: $input) {
      id
      secret
    }
  }
`);

export const ChangeWebhookMutation = graphql(`
  mutation ChangeWebhook($id: ID!, $input: WebhookChangeInput!) {
    changeWebhook(id: $id, input: $input) {
      id
      enabled
    }
  }
`);

export const TestWebhookMutation = graphql(`
  mutation TestWebhook($id: ID!) {
    testWebhook(id: $id) {
      delivered
      status
      error
      errorText
      milliseconds
    }
  }
`);

/** All that was given up. */
export const RedeliverWebhookMutation = graphql(`
  mutation RedeliverWebhook($id: ID!) {
    redeliverWebhook(id: $id, delivery: "all-dead")
  }
`);

export const DeleteWebhookMutation = graphql(`
  mutation DeleteWebhook($id: ID!) {
    deleteWebhook(id: $id)
  }
`);
