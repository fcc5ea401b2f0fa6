import { graphql } from './document';

export const MailFailuresQuery = graphql(`
  query MailFailures {
    mailFailures {
      id
      origin
      name
      recipient
      isRetried
      error
      queuedAt
    }
  }
`);

export const TestMailMutation = graphql(`
  mutation TestMail($input: MailTestInput!) {
    testMail(input: $input) {
      recipient
      error
    }
  }
`);
