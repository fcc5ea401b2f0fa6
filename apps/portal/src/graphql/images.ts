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

export const PullImageMutation = graphql(`
  mutation PullImage($input: PullImageInput!) {
    pullImage(input: $input) {
      id
    }
  }
`);

export const BuildImageMutation = graphql(`
  mutation BuildImage($input: BuildImageInput!) {
    buildImage(input: $input) {
      id
    }
  }
`);
