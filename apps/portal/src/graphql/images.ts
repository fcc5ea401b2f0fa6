import { graphql } from './document';

export const ImagesQuery = graphql(`
  query Images($tenant: ID) {
    images(tenant: $tenant, first: 500) {
      nodes {
        id
        name
        tenant
        source
        origin
        sizeBytes
        drvms
        createdAt
      }
      pageInfo {
        hasNextPage
      }
    }
  }
`);

export const DeleteImageMutation = graphql(`
  mutation DeleteImage($image: ID!) {
    deleteImage(image: $image) {
      id
    }
  }
`);
