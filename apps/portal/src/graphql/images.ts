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
        files
        disk {
          firmware
          cdrom
          virtualBytes
          disks
        }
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

export const CaptureImageMutation = graphql(`
  mutation CaptureImage($input: CaptureImageInput!) {
    captureImage(input: $input) {
      id
    }
  }
`);
