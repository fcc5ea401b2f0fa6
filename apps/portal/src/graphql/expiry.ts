import { graphql } from './document';

export const ExpiryNoticesQuery = graphql(`
  query ExpiryNotices {
    expiryNotices {
      kind
      drvm
      course
      at
      backup
    }
  }
`);
