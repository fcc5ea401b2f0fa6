import { graphql } from './document';

export const PaletteDrvmsQuery = graphql(`
  query PaletteDrvms($after: String) {
    drvms(first: 500, after: $after) {
      pageInfo {
        hasNextPage
        endCursor
      }
      nodes {
        id
        name
        tenant
        state
      }
    }
  }
`);

export const PaletteNodesQuery = graphql(`
  query PaletteNodes($after: String) {
    nodes(first: 500, after: $after) {
      pageInfo {
        hasNextPage
        endCursor
      }
      nodes {
        id
        name
        state
      }
    }
  }
`);

export const PalettePeopleQuery = graphql(`
  query PalettePeople($after: String) {
    users(first: 500, after: $after) {
      pageInfo {
        hasNextPage
        endCursor
      }
      nodes {
        id
        name
        displayName
        email
      }
    }
  }
`);

export const PaletteStudentsQuery = graphql(`
  query PaletteStudents($course: ID!) {
    courseMembers(course: $course) {
      user
      displayName
      email
    }
  }
`);
