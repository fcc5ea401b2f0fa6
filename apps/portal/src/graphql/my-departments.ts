import { graphql } from './document';

export const MyDepartmentsQuery = graphql(`
  query MyDepartments {
    myDepartments {
      tenant
      user
      isCurrent
    }
  }
`);

export const SwitchDepartmentMutation = graphql(`
  mutation SwitchDepartment($user: String!) {
    switchDepartment(user: $user) {
      user
    }
  }
`);

export const JoinDepartmentMutation = graphql(`
  mutation JoinDepartment($token: String!) {
    joinDepartment(token: $token) {
      user
    }
  }
`);
