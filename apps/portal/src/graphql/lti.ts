import { graphql } from './document';
import './fragments';

export const LtiPlatformsQuery = graphql(`
  query LtiPlatforms {
    ltiPlatforms {
      name
      kind
      url
      issuer
      clientId
      courses
    }
  }
`);

export const RegisterLtiPlatformMutation = graphql(`
  mutation RegisterLtiPlatform($name: String!, $input: LtiPlatformInput!) {
    registerLtiPlatform(name: $name, input: $input) {
      name
    }
  }
`);

export const RemoveLtiPlatformMutation = graphql(`
  mutation RemoveLtiPlatform($name: String!) {
    removeLtiPlatform(name: $name)
  }
`);

export const LtiLaunchQuery = graphql(`
  query LtiLaunch($ticket: String!) {
    ltiLaunch(ticket: $ticket) {
      platform
      title
      person
    }
  }
`);

export const ConnectLtiAccountMutation = graphql(`
  mutation ConnectLtiAccount($ticket: String!) {
    connectLtiAccount(ticket: $ticket) {
      path
    }
  }
`);

export const LinkLtiCourseMutation = graphql(`
  mutation LinkLtiCourse($course: ID!, $ticket: String!) {
    linkLtiCourse(course: $course, ticket: $ticket) {
      path
    }
  }
`);

export const LtiLinkQuery = graphql(`
  query LtiLink($course: ID!) {
    ltiLink(course: $course) {
      platform
      title
      syncedAt
      syncError {
        ...ErrorFields
      }
      notEnrolled {
        name
        error {
          ...ErrorFields
        }
      }
      unsentMarks {
        assignment
        user
        error {
          ...ErrorFields
        }
      }
    }
  }
`);

export const SyncLtiCourseMutation = graphql(`
  mutation SyncLtiCourse($course: ID!) {
    syncLtiCourse(course: $course) {
      syncedAt
    }
  }
`);

export const UnlinkLtiCourseMutation = graphql(`
  mutation UnlinkLtiCourse($course: ID!) {
    unlinkLtiCourse(course: $course)
  }
`);
