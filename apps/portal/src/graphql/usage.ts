import { graphql } from './document';

export const UsageQuery = graphql(`
  query UsageOf($by: String!, $from: String, $to: String, $tenant: String, $person: String, $course: String, $project: String) {
    usage(by: $by, from: $from, to: $to, tenant: $tenant, person: $person, course: $course, project: $project) {
      by
      from
      to
      items {
        tenant
        drvm
        day
        person
        course
        project
        coreHours
        usedCoreHours
        memoryGiBHours
        usedMemoryGiBHours
        diskGiBHours
        readBytes
        writtenBytes
        ioOperations
        receivedBytes
        sentBytes
        energyKWh
        gpuHours
        jobs
      }
      total {
        coreHours
        usedCoreHours
        memoryGiBHours
        usedMemoryGiBHours
        diskGiBHours
        readBytes
        writtenBytes
        ioOperations
        receivedBytes
        sentBytes
        energyKWh
        gpuHours
        jobs
      }
    }
  }
`);
