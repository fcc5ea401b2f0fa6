import { BackupsResolver } from '../../backups/api/backups.resolver.js';
import { FinalBackupsResolver } from '../../backups/expiry/final-backups.resolver.js';
import { EnrolmentTokensResolver } from '../../cluster/nodes/enrolment-tokens.resolver.js';
import { InventoryResolver } from '../../cluster/nodes/inventory.resolver.js';
import { NodesResolver } from '../../cluster/nodes/nodes.resolver.js';
import { CourseSetupResolver } from '../../courses/course-setup.resolver.js';
import { CoursesResolver } from '../../courses/courses.resolver.js';
import { TeachingResolver } from '../../courses/teaching.resolver.js';
import { DrvmContainersResolver } from '../../drvms/configuration/drvm-containers.resolver.js';
import { DrvmNetworkResolver } from '../../drvms/configuration/drvm-network.resolver.js';
import { DrvmRulesResolver } from '../../drvms/configuration/drvm-rules.resolver.js';
import { SiteAccessResolver } from '../../drvms/configuration/site-access.resolver.js';
import { ConsolesResolver } from '../../drvms/consoles/consoles.resolver.js';
import { DevicesResolver } from '../../drvms/devices/devices.resolver.js';
import { FilesResolver } from '../../drvms/files/files.resolver.js';
import { GuestsResolver } from '../../drvms/guests/guests.resolver.js';
import { LeasesResolver } from '../../drvms/leases/leases.resolver.js';
import { CandidatesResolver } from '../../drvms/lifecycle/candidates.resolver.js';
import { DrvmBatchResolver } from '../../drvms/lifecycle/drvm-batch.resolver.js';
import { DrvmsResolver } from '../../drvms/lifecycle/drvms.resolver.js';
import { DvosKindsResolver } from '../../drvms/lifecycle/dvos-kinds.resolver.js';
import { PeopleResolver } from '../../drvms/people/people.resolver.js';
import { ProcessesResolver } from '../../drvms/processes/processes.resolver.js';
import { QuarantineResolver } from '../../drvms/quarantine/quarantine.resolver.js';
import { RecoveryResolver } from '../../drvms/quarantine/recovery.resolver.js';
import { ReconfigureResolver } from '../../drvms/resize/reconfigure.resolver.js';
import { RunsResolver } from '../../drvms/runs/runs.resolver.js';
import { SharingResolver } from '../../drvms/sharing/sharing.resolver.js';
import { TemplatesResolver } from '../../drvms/templates/templates.resolver.js';
import { EnvironmentsResolver } from '../../environments/environments.resolver.js';
import { DepartmentsResolver } from '../../identity/departments/departments.resolver.js';
import { GroupsResolver } from '../../identity/groups/groups.resolver.js';
import { LinksResolver } from '../../identity/links/links.resolver.js';
import { QuotaRequestsResolver } from '../../identity/quota-requests/quota-requests.resolver.js';
import { SessionsResolver } from '../../identity/sessions/sessions.resolver.js';
import { TenantsResolver } from '../../identity/tenants/tenants.resolver.js';
import { TokensResolver } from '../../identity/tokens/tokens.resolver.js';
import { TotpResolver } from '../../identity/totp/totp.resolver.js';
import { UsersResolver } from '../../identity/users/users.resolver.js';
import { ViewerResolver } from '../../identity/viewer/viewer.resolver.js';
import { ImagesResolver } from '../../images/images.resolver.js';
import { ApplicationsResolver } from '../../interactive/applications/applications.resolver.js';
import { SshResolver } from '../../interactive/ssh/ssh.resolver.js';
import { JobHistoryResolver } from '../../jobs/history/job-history.resolver.js';
import { QueueImportResolver } from '../../jobs/import/queue-import.resolver.js';
import { JobLoansResolver } from '../../jobs/loans/job-loans.resolver.js';
import { ProjectsResolver } from '../../jobs/projects/projects.resolver.js';
import { JobQueueResolver } from '../../jobs/queue/job-queue.resolver.js';
import { ReservationsResolver } from '../../jobs/reservations/reservations.resolver.js';
import { ServicesResolver } from '../../jobs/services/services.resolver.js';
import { LtiResolver } from '../../lti/lti.resolver.js';
import { AlertsResolver } from '../../monitoring/alerts/alerts.resolver.js';
import { ClusterMapResolver } from '../../monitoring/cluster-map/cluster-map.resolver.js';
import { DiagnosisResolver } from '../../monitoring/diagnosis/diagnosis.resolver.js';
import { EnergyResolver } from '../../monitoring/energy/energy.resolver.js';
import { EventsResolver } from '../../monitoring/event-stream/events.resolver.js';
import { PoolsResolver } from '../../monitoring/pools/pools.resolver.js';
import { TelemetryResolver } from '../../monitoring/telemetry/telemetry.resolver.js';
import { UsageResolver } from '../../monitoring/usage/usage.resolver.js';
import { WebhooksResolver } from '../../monitoring/webhooks/webhooks.resolver.js';
import { OperationsResolver } from '../../operations/operations.resolver.js';
import { FailuresResolver } from '../../orchestration/failure/failures.resolver.js';
import { MaintenanceResolver } from '../../orchestration/maintenance/maintenance.resolver.js';
import { UpgradeResolver } from '../../orchestration/maintenance/upgrade.resolver.js';
import { PlannerSettingsResolver } from '../../orchestration/plans/planner-settings.resolver.js';
import { PlansResolver } from '../../orchestration/plans/plans.resolver.js';
import { WhatIfResolver } from '../../orchestration/plans/what-if.resolver.js';
import { PowerResolver } from '../../orchestration/power/power.resolver.js';
import { RefreshResolver } from '../../orchestration/refresh/refresh.resolver.js';
import { SchedulesResolver } from '../../orchestration/schedules/schedules.resolver.js';
import { AuditResolver } from '../../platform/audit/audit.resolver.js';
import { MailResolver } from '../../platform/mail/mail.resolver.js';
import { SettingsResolver } from '../../platform/settings/settings.resolver.js';
import { AuthorityResolver } from '../../platform/tls/authority.resolver.js';

export const RESOLVERS = [
  ViewerResolver,
  QuotaRequestsResolver,
  ClusterMapResolver,
  DrvmsResolver,
  DrvmBatchResolver,
  ReconfigureResolver,
  InventoryResolver,
  ProcessesResolver,
  ConsolesResolver,
  PlansResolver,
  WhatIfResolver,
  PowerResolver,
  FailuresResolver,
  QuarantineResolver,
  RecoveryResolver,
  SchedulesResolver,
  AuditResolver,
  BackupsResolver,
  FinalBackupsResolver,
  ImagesResolver,
  WebhooksResolver,
  AlertsResolver,
  TelemetryResolver,
  UsageResolver,
  SettingsResolver,
  MailResolver,
  LeasesResolver,
  DrvmRulesResolver,
  TemplatesResolver,
  ApplicationsResolver,
  SshResolver,
  DepartmentsResolver,
  TeachingResolver,
  SharingResolver,
  CoursesResolver,
  GroupsResolver,
  CandidatesResolver,
  TenantsResolver,
  UsersResolver,
  LinksResolver,
  SessionsResolver,
  TotpResolver,
  EnrolmentTokensResolver,
  AuthorityResolver,
  TokensResolver,
  EnergyResolver,
  PlannerSettingsResolver,
  NodesResolver,
  EventsResolver,
  OperationsResolver,
  DevicesResolver,
  MaintenanceResolver,
  UpgradeResolver,
  FilesResolver,
  RunsResolver,
  JobQueueResolver,
  PeopleResolver,
  ProjectsResolver,
  JobHistoryResolver,
  QueueImportResolver,
  ReservationsResolver,
  ServicesResolver,
  JobLoansResolver,
  GuestsResolver,
  RefreshResolver,
  DrvmNetworkResolver,
  SiteAccessResolver,
  DvosKindsResolver,
  DrvmContainersResolver,
  EnvironmentsResolver,
  CourseSetupResolver,
  LtiResolver,
  PoolsResolver,
  DiagnosisResolver,
];
