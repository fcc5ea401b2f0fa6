import { graphql } from './document';
import './fragments';

graphql(`
  fragment CourseFields on Course {
    id
    name
    tenant
    template
    dvos
    owner
    state
    endsAt
    deletesAt
    keepSeconds
    people
    accepted
    drvms
    running
  }
`);

graphql(`
  fragment InvitationFields on CourseInvitations {
    csv
    withheld
    items {
      user
      url
      mailedTo
      expiresAt
    }
  }
`);

graphql(`
  fragment CourseImportFields on CourseImport {
    course {
      id
      name
      tenant
    }
    rows {
      line
      name
      displayName
      email
      team
      drvm
      outcome
      role
      staff
      account
      isNewUser
      isNewDrvm
      column
      error {
        ...ErrorFields
      }
    }
    absent
    atOnce
    headers
    noticeTexts
    each {
      cpu
      memoryMiB
      diskGiB
    }
    endsAt
    invitations {
      ...InvitationFields
    }
  }
`);

export const CoursesQuery = graphql(`
  query Courses($after: String) {
    courses(first: 100, after: $after) {
      pageInfo {
        hasNextPage
        endCursor
      }
      nodes {
        ...CourseFields
      }
    }
  }
`);

export const CourseQuery = graphql(`
  query CourseDetail($course: ID!) {
    course(course: $course) {
      ...CourseFields
    }
    courseStaff(course: $course) {
      user
      displayName
      role
    }
    courseMembers(course: $course) {
      user
      displayName
      email
      team
      drvm
      drvmId
      drvmState
      invitation
      invitationError
      collection {
        ...CollectionFields
      }
    }
  }
`);

export const HandOutsQuery = graphql(`
  query HandOuts($course: ID!) {
    courseHandOuts(course: $course) {
      id
      path
      files
      bytes
      replace
      createdAt
      withdrawnAt
      pending
      delivered
      failed
      deliveries {
        drvm
        changed
        error {
          ...ErrorFields
        }
      }
    }
  }
`);

export const CreateCourseMutation = graphql(`
  mutation CreateCourse($input: NewCourseInput!) {
    createCourse(input: $input) {
      ...CourseImportFields
    }
  }
`);

export const SyncCourseMutation = graphql(`
  mutation SyncCourse($course: ID!, $input: CourseSyncInput!) {
    syncCourse(course: $course, input: $input) {
      ...CourseImportFields
    }
  }
`);

export const InviteCourseMutation = graphql(`
  mutation InviteCourse($course: ID!, $input: CourseInvitationInput!) {
    inviteCourse(course: $course, input: $input) {
      ...InvitationFields
    }
  }
`);

export const ExtendCourseMutation = graphql(`
  mutation ExtendCourse($course: ID!, $endsAt: String!) {
    extendCourse(course: $course, input: { endsAt: $endsAt }) {
      id
    }
  }
`);

export const EndCourseMutation = graphql(`
  mutation EndCourse($course: ID!, $keepSeconds: Int) {
    endCourse(course: $course, input: { keepSeconds: $keepSeconds }) {
      id
    }
  }
`);

export const DeleteCourseMutation = graphql(`
  mutation DeleteCourse($course: ID!) {
    deleteCourse(course: $course)
  }
`);

export const WithdrawHandOutMutation = graphql(`
  mutation WithdrawHandOut($course: ID!, $handOut: ID!) {
    withdrawCourseHandOut(course: $course, handOut: $handOut) {
      id
    }
  }
`);

export const RetryHandOutMutation = graphql(`
  mutation RetryHandOut($course: ID!, $handOut: ID!) {
    retryCourseHandOut(course: $course, handOut: $handOut) {
      id
    }
  }
`);
