import { graphql } from './document';

export const SchedulesQuery = graphql(`
  query Schedules($first: Int) {
    schedules(first: $first) {
      nodes {
        id
        name
        kind
        node
        cron
        timeZone
        enabled
        nextRuns
        lastRunAt
        lastOutcome
        lastDetail
        lastDetailText
      }
    }
  }
`);

export const CreateScheduleMutation = graphql(`
  mutation CreateSchedule($input: CreateScheduleInput!) {
    createSchedule(input: $input) {
      id
      nextRuns
    }
  }
`);

export const ChangeScheduleMutation = graphql(`
  mutation ChangeSchedule($name: String!, $input: ChangeScheduleInput!) {
    changeSchedule(name: $name, input: $input) {
      id
      enabled
    }
  }
`);

export const RunScheduleMutation = graphql(`
  mutation RunSchedule($name: String!) {
    runSchedule(name: $name) {
      id
      lastOutcome
      lastDetail
      lastDetailText
    }
  }
`);

export const DeleteScheduleMutation = graphql(`
  mutation DeleteSchedule($name: String!) {
    deleteSchedule(name: $name)
  }
`);
