import { type DynamicModule, Module } from '@nestjs/common';
import { BackupsModule } from './backups/api/backups.module.js';
import { ExpiryModule } from './backups/expiry/expiry.module.js';
import { NodeObjects } from './cluster/nodes/node-objects.js';
import { NodesModule } from './cluster/nodes/nodes.module.js';
import { CoursesModule } from './courses/courses.module.js';
import { AgentsModule } from './drvms/agent-channel/agents.module.js';
import { AllocationsModule } from './drvms/allocations/allocations.module.js';
import { ConsolesModule } from './drvms/consoles/consoles.module.js';
import { DevicesModule } from './drvms/devices/devices.module.js';
import { FilesModule } from './drvms/files/files.module.js';
import { GuestsModule } from './drvms/guests/guests.module.js';
import { LeasesModule } from './drvms/leases/leases.module.js';
import { DrvmObjects } from './drvms/lifecycle/drvm-objects.js';
import { DrvmsModule } from './drvms/lifecycle/drvms.module.js';
import { PeopleModule } from './drvms/people/people.module.js';
import { ProcessesModule } from './drvms/processes/processes.module.js';
import { QuarantineModule } from './drvms/quarantine/quarantine.module.js';
import { ReconfigureModule } from './drvms/resize/reconfigure.module.js';
import { RunsModule } from './drvms/runs/runs.module.js';
import { SharingModule } from './drvms/sharing/sharing.module.js';
import { TemplatesModule } from './drvms/templates/templates.module.js';
import { EnvironmentsModule } from './environments/environments.module.js';
import { AuthModule } from './identity/auth/auth.module.js';
import { IdentityModule } from './identity/identity.module.js';
import { LinksModule } from './identity/links/links.module.js';
import { ImagesModule } from './images/images.module.js';
import { InteractiveModule } from './interactive/interactive.module.js';
import { JobHistoryModule } from './jobs/history/job-history.module.js';
import { QueueImportModule } from './jobs/import/queue-import.module.js';
import { JobLoansModule } from './jobs/loans/job-loans.module.js';
import { ProjectsModule } from './jobs/projects/projects.module.js';
import { JobQueueModule } from './jobs/queue/job-queue.module.js';
import { ReservationsModule } from './jobs/reservations/reservations.module.js';
import { ServicesModule } from './jobs/services/services.module.js';
import { LtiModule } from './lti/lti.module.js';
import { ClusterHistory } from './monitoring/cluster-map/cluster-history.service.js';
import { ClusterMaps } from './monitoring/cluster-map/cluster-map.service.js';
import { MetricsModule } from './monitoring/metrics/metrics.module.js';
import { MonitoringModule } from './monitoring/monitoring.module.js';
import { TelemetryModule } from './monitoring/telemetry/telemetry.module.js';
import { WebhooksModule } from './monitoring/webhooks/webhooks.module.js';
import { OperationsModule } from './operations/operations.module.js';
import { FailureModule } from './orchestration/failure/failure.module.js';
import { MaintenanceModule } from './orchestration/maintenance/maintenance.module.js';
import { PlansModule } from './orchestration/plans/plans.module.js';
import { PowerModule } from './orchestration/power/power.module.js';
import { RefreshModule } from './orchestration/refresh/refresh.module.js';
import { SchedulesModule } from './orchestration/schedules/schedules.module.js';
import { ApiProcessesModule } from './platform/api-processes/api-processes.module.js';
import { AuditModule } from './platform/audit/audit.module.js';
import { JobsModule } from './platform/background-jobs/jobs.module.js';
import type { Config } from './platform/config/config.js';
import { ConfigModule } from './platform/config/config.module.js';
import type { SecretBox } from './platform/config/secret-box.js';
import { DatabaseModule } from './platform/database/database.module.js';
import { EventsModule } from './platform/events/events.module.js';
import { MailModule } from './platform/mail/mail.module.js';
import { RateLimitsModule } from './platform/rate-limits/rate-limits.module.js';
import { RetentionModule } from './platform/retention/retention.module.js';
import { SettingsModule } from './platform/settings/settings.module.js';
import { TlsModule } from './platform/tls/tls.module.js';
import { GraphqlModule } from './server/graphql/graphql.module.js';
import { RESOLVERS } from './server/graphql/resolvers.js';

@Module({})
export class AppModule {
  static with(config: Config, secretBox: SecretBox): DynamicModule {
    return {
      module: AppModule,
      imports: [
        ConfigModule.with(config, secretBox),
        DatabaseModule,
        AuditModule,
        AuthModule,
        EventsModule,
        IdentityModule,
        SettingsModule,
        RateLimitsModule,
        MonitoringModule,
        JobsModule,
        ApiProcessesModule,
        TlsModule,
        RetentionModule,
        MetricsModule,
        LinksModule,
        NodesModule,
        DevicesModule,
        AllocationsModule,
        DrvmsModule,
        TelemetryModule,
        AgentsModule,
        LeasesModule,
        TemplatesModule,
        SharingModule,
        CoursesModule,
        LtiModule,
        OperationsModule,
        ProcessesModule,
        ConsolesModule,
        InteractiveModule,
        FilesModule,
        JobQueueModule,
        PeopleModule,
        ProjectsModule,
        JobHistoryModule,
        QueueImportModule,
        ReservationsModule,
        ServicesModule,
        JobLoansModule,
        GuestsModule,
        RefreshModule,
        BackupsModule,
        ExpiryModule,
        ImagesModule,
        EnvironmentsModule,
        PlansModule,
        MaintenanceModule,
        PowerModule,
        FailureModule,
        SchedulesModule,
        ReconfigureModule,
        WebhooksModule,
        MailModule,
        RunsModule,
        QuarantineModule,
        GraphqlModule,
      ],
      // The resolvers call the services that these modules export.
      providers: [NodeObjects, DrvmObjects, ClusterMaps, ClusterHistory, ...RESOLVERS],
    };
  }
}
