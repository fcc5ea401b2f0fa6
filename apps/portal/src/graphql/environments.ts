import { graphql } from './document';

graphql(`
  fragment EnvironmentFields on Environment {
    id
    name
    tenant
    course
    version
    requested
    kernels
    sizeBytes
    drvms
  }
`);

export const EnvironmentsQuery = graphql(`
  query Environments($tenant: ID, $after: String) {
    environments(tenant: $tenant, first: 100, after: $after) {
      nodes {
        ...EnvironmentFields
      }
      pageInfo {
        hasNextPage
        endCursor
      }
    }
  }
`);

export const CourseEnvironmentQuery = graphql(`
  query CourseEnvironment($course: ID!) {
    courseEnvironment(course: $course) {
      operation
      environment {
        ...EnvironmentFields
        packages
      }
    }
  }
`);

export const PlanEnvironmentMutation = graphql(`
  mutation PlanEnvironment($input: SoftwareInput!) {
    planEnvironment(input: $input) {
      noticeTexts
    }
  }
`);

export const BuildEnvironmentMutation = graphql(`
  mutation BuildEnvironment($input: BuildEnvironmentInput!) {
    buildEnvironment(input: $input) {
      id
    }
  }
`);

export const BuildCourseEnvironmentMutation = graphql(`
  mutation BuildCourseEnvironment($course: ID!, $input: SoftwareInput!) {
    buildCourseEnvironment(course: $course, input: $input) {
      id
    }
  }
`);

export const RepairEnvironmentMutation = graphql(`
  mutation RepairEnvironment($environment: ID!) {
    repairEnvironment(environment: $environment) {
      id
    }
  }
`);

export const DeleteEnvironmentMutation = graphql(`
  mutation DeleteEnvironment($environment: ID!) {
    deleteEnvironment(environment: $environment) {
      id
    }
  }
`);

export const SetDrvmEnvironmentMutation = graphql(`
  mutation SetDrvmEnvironment($drvm: ID!, $environment: String) {
    setDrvmEnvironment(drvm: $drvm, environment: $environment)
  }
`);
