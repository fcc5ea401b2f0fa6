import { graphql } from './document';
import './fragments';

export const AssignmentsQuery = graphql(`
  query Assignments($course: ID!) {
    assignments(course: $course) {
      id
      name
      path
      dueAt
      copies
      changed
    }
  }
`);

export const SubmissionsQuery = graphql(`
  query Submissions($course: ID!, $assignment: ID!) {
    submissions(course: $course, assignment: $assignment) {
      folder
      users
      names
      dueAt
      isPending
      feedback {
        at
        comment
        mark {
          score
          outOf
        }
        files
        attachments
      }
      copy {
        ...CollectionFields
      }
    }
  }
`);

export const CreateAssignmentMutation = graphql(`
  mutation CreateAssignment($course: ID!, $input: AssignmentInput!) {
    createAssignment(course: $course, input: $input) {
      id
    }
  }
`);

export const ExtendAssignmentMutation = graphql(`
  mutation ExtendAssignment($course: ID!, $assignment: ID!, $input: AssignmentExtensionInput!) {
    extendAssignment(course: $course, assignment: $assignment, input: $input) {
      id
    }
  }
`);

export const DeleteAssignmentMutation = graphql(`
  mutation DeleteAssignment($course: ID!, $assignment: ID!) {
    deleteAssignment(course: $course, assignment: $assignment)
  }
`);

export const SetCourseStaffMutation = graphql(`
  mutation SetCourseStaff($course: ID!, $user: String!, $role: String!) {
    setCourseStaff(course: $course, user: $user, role: $role) {
      user
    }
  }
`);

export const RemoveFromCourseMutation = graphql(`
  mutation RemoveFromCourse($course: ID!, $user: String!) {
    removeFromCourse(course: $course, user: $user)
  }
`);

export const GiveFeedbackMutation = graphql(`
  mutation GiveFeedback($course: ID!, $assignment: ID!, $user: String!, $input: FeedbackInput!) {
    giveFeedback(course: $course, assignment: $assignment, user: $user, input: $input) {
      at
    }
  }
`);

export const ReceiptsQuery = graphql(`
  query Receipts {
    receipts {
      course
      assignment
      assignmentId
      drvmId
      dueAt
      copy {
        ...CollectionFields
      }
      feedback {
        at
        by
        comment
        mark {
          score
          outOf
        }
        folder
        files
        attachments
      }
    }
  }
`);

export const CourseQuotasQuery = graphql(`
  query CourseQuotas {
    courseQuotas {
      user
      tenant
      drvms
      used
    }
  }
`);

export const SetCourseQuotaMutation = graphql(`
  mutation SetCourseQuota($user: String!, $drvms: Int) {
    setCourseQuota(user: $user, drvms: $drvms) {
      user
    }
  }
`);
