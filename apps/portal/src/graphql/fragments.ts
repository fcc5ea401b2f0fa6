import { graphql } from './document';

graphql(`
  fragment AmountFields on Amounts {
    cpu
    memoryMiB
    diskGiB
  }
`);

graphql(`
  fragment ErrorFields on OperationError {
    code
    message
    hint
    texts {
      message
      hint
    }
  }
`);

graphql(`
  fragment OutageFields on Outage {
    kind
    drvm
    node
    name
  }
`);

graphql(`
  fragment CollectionFields on CourseMemberCollection {
    path
    at
    outcome
    files
    changed
    leftOut
    detail
    detailText
  }
`);
