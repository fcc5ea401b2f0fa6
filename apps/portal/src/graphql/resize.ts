import { graphql } from './document';
import './fragments';

export const PlanResizeMutation = graphql(`
  mutation PlanResize($id: ID!, $input: ResizeDrvmInput!) {
    planResize(id: $id, input: $input) {
      id
      steps {
        action
        node
        cpu
        memoryMiB
        diskGiB
        reason
        outages {
          ...OutageFields
        }
        why {
          code
        }
      }
      rejected {
        what
        rule
        reason
        advice
      }
    }
  }
`);

export const ResizeDrvmMutation = graphql(`
  mutation ResizeDrvm($id: ID!, $generation: Int, $input: ResizeDrvmInput!) {
    resizeDrvm(id: $id, generation: $generation, input: $input) {
      id
      state
    }
  }
`);
