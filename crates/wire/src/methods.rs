//! The role table: what each gRPC method and HTTP route requires of its caller. `tests/api/roles.rs` checks it against
//! the protos and a real node, and generates the table in `docs/operations/security.md` from it.

use std::collections::BTreeSet;

use baton_model::access::{AccessRequirement, MethodAccess, Role};

const INGEST: AccessRequirement = AccessRequirement::OneOf(&[Role::Ingest]);
const READ: AccessRequirement = AccessRequirement::OneOf(&[Role::Read]);
const SENDER: AccessRequirement = AccessRequirement::OneOf(&[Role::Ingest, Role::Read]);
const AUTHOR: AccessRequirement = AccessRequirement::OneOf(&[Role::Author]);
const STATISTICS: AccessRequirement = AccessRequirement::OneOf(&[Role::Read, Role::Proposer]);
const DRAFTS: AccessRequirement = AccessRequirement::OneOf(&[Role::Proposer, Role::Author]);
const APPROVER: AccessRequirement = AccessRequirement::OneOf(&[Role::Approver]);
const OPERATOR: AccessRequirement = AccessRequirement::OneOf(&[Role::Operator]);
const PRIVACY: AccessRequirement = AccessRequirement::OneOf(&[Role::Privacy]);
const ADMIN: AccessRequirement = AccessRequirement::OneOf(&[Role::Admin]);
const SUPPORT: AccessRequirement = AccessRequirement::OneOf(&[Role::Approver, Role::Operator]);
const EMERGENCY: AccessRequirement = AccessRequirement::OneOf(&[Role::Author, Role::Operator]);

/// Every gRPC method and HTTP route, the most frequently called first.
pub const METHODS: &[MethodAccess] = &[
    unary("/baton.v1.EventService/Ingest", INGEST),
    stream("/baton.v1.EventService/IngestStream", INGEST),
    unary("/v1/{call}", AccessRequirement::WriteKey),
    unary("/v1/projects/{key}/settings", AccessRequirement::WriteKey),
    unary("/in/{source}", AccessRequirement::SecretWriteKey),
    unary("/baton.v1.CustomerService/Get", READ),
    unary("/baton.v1.CustomerService/Find", READ),
    unary("/baton.v1.CustomerService/Search", READ),
    unary("/baton.v1.CustomerService/Timeline", READ),
    unary("/baton.v1.CustomerService/Explain", READ),
    unary("/baton.v1.CustomerService/ListSegments", READ),
    unary("/baton.v1.CustomerService/ListMembers", READ),
    unary("/baton.v1.CustomerService/Pause", SUPPORT),
    unary("/baton.v1.CustomerService/Resume", SUPPORT),
    unary("/baton.v1.CustomerService/Merge", SUPPORT),
    unary("/baton.v1.CustomerService/Export", READ),
    unary("/baton.v1.CustomerService/ReadHistories", READ),
    unary(
        "/baton.v1.CustomerService/StartExport",
        AccessRequirement::OneOf(&[Role::Approver, Role::Operator, Role::Privacy]),
    ),
    unary("/baton.v1.CustomerService/UpdateContact", SUPPORT),
    unary("/baton.v1.CustomerService/Erase", PRIVACY),
    unary("/baton.v1.CustomerService/Allow", PRIVACY),
    unary("/baton.v1.CustomerService/ListErasures", AccessRequirement::OneOf(&[Role::Privacy, Role::Backup])),
    unary("/baton.v1.MessageService/Send", INGEST),
    unary("/baton.v1.MessageService/Get", SENDER),
    unary("/baton.v1.MessageService/List", READ),
    unary("/baton.v1.MessageService/GetContent", READ),
    unary("/baton.v1.MessageService/ReportOutcome", INGEST),
    unary("/baton.v1.MessageService/Find", READ),
    unary("/baton.v1.MessageService/GetOptOut", READ),
    unary(
        "/baton.v1.MessageService/SetOptOut",
        AccessRequirement::OneOf(&[Role::Ingest, Role::Approver, Role::Operator]),
    ),
    unary("/baton.v1.MessageService/Retry", SUPPORT),
    unary("/baton.v1.MessageService/Drop", SUPPORT),
    unary("/baton.v1.MessageService/Resend", SUPPORT),
    unary("/baton.v1.MessageService/ListProviders", READ),
    unary("/baton.v1.FanOutService/Start", INGEST),
    unary("/baton.v1.FanOutService/Get", SENDER),
    unary("/baton.v1.FanOutService/List", READ),
    unary("/baton.v1.FanOutService/Cancel", AccessRequirement::OneOf(&[Role::Ingest, Role::Author, Role::Operator])),
    unary("/baton.v1.SuppressionService/List", READ),
    unary(
        "/baton.v1.SuppressionService/Add",
        AccessRequirement::OneOf(&[Role::Ingest, Role::Approver, Role::Operator]),
    ),
    unary("/baton.v1.SuppressionService/Lift", SUPPORT),
    unary("/baton.v1.SuppressionService/Import", OPERATOR),
    unary("/baton.v1.SuppressionService/UndoImport", OPERATOR),
    unary("/baton.v1.SuppressionService/Export", OPERATOR),
    unary("/baton.v1.ContactService/ListPairs", READ),
    unary("/baton.v1.ContactService/UndoImport", OPERATOR),
    unary("/baton.v1.ContactService/Import", AccessRequirement::OneOf(&[Role::Author, Role::Operator])),
    unary("/baton.v1.ImageService/Upload", AUTHOR),
    unary("/baton.v1.ImageService/List", READ),
    unary("/baton.v1.ImageService/Delete", AUTHOR),
    unary("/baton.v1.InboxService/CreateKey", READ),
    unary("/baton.v1.InboxService/List", AccessRequirement::Nothing),
    unary("/baton.v1.InboxService/Update", AccessRequirement::Nothing),
    unary("/baton.v1.CodeService/Upload", AccessRequirement::OneOf(&[Role::Ingest, Role::Author])),
    unary("/baton.v1.CodeService/List", READ),
    unary("/baton.v1.CodeService/Delete", AUTHOR),
    unary("/baton.v1.CatalogService/Upload", AccessRequirement::OneOf(&[Role::Ingest, Role::Author])),
    unary("/baton.v1.CatalogService/List", READ),
    unary("/baton.v1.JourneyService/List", STATISTICS),
    unary("/baton.v1.JourneyService/Stats", STATISTICS),
    unary("/baton.v1.JourneyService/GetStats", READ),
    unary("/baton.v1.JourneyService/GetAudience", READ),
    unary("/baton.v1.JourneyService/Simulate", DRAFTS),
    unary("/baton.v1.JourneyService/Preview", DRAFTS),
    unary("/baton.v1.JourneyService/EndJourney", SUPPORT),
    unary("/baton.v1.BroadcastService/List", STATISTICS),
    unary("/baton.v1.BroadcastService/GetReport", STATISTICS),
    unary("/baton.v1.BroadcastService/Pause", EMERGENCY),
    unary("/baton.v1.BroadcastService/Resume", EMERGENCY),
    unary("/baton.v1.BroadcastService/Cancel", EMERGENCY),
    unary("/baton.v1.InsightService/GetInsights", STATISTICS),
    unary("/baton.v1.InsightService/GetMeasures", STATISTICS),
    unary("/baton.v1.InsightService/GetSegmentHistory", STATISTICS),
    unary("/baton.v1.InsightService/GetConflicts", STATISTICS),
    unary("/baton.v1.InsightService/GetTrials", STATISTICS),
    unary("/baton.v1.InsightService/ListEventNames", STATISTICS),
    unary("/baton.v1.ModelService/List", STATISTICS),
    unary("/baton.v1.ModelService/CountEngagement", STATISTICS),
    unary("/baton.v1.ModelService/CountSignals", STATISTICS),
    unary("/baton.v1.ModelService/SampleBaskets", READ),
    unary("/baton.v1.ModelService/Recommend", READ),
    unary("/baton.v1.ModelService/Classify", STATISTICS),
    unary("/baton.v1.ModelService/Train", AUTHOR),
    unary("/baton.v1.ModelService/Fit", AUTHOR),
    unary("/baton.v1.ModelService/Restore", AUTHOR),
    unary("/baton.v1.ProposalService/List", STATISTICS),
    unary("/baton.v1.ProposalService/Get", STATISTICS),
    unary("/baton.v1.ProposalService/Create", DRAFTS),
    unary("/baton.v1.ProposalService/Approve", AUTHOR),
    unary("/baton.v1.ProposalService/Reject", AUTHOR),
    unary("/baton.v1.ProposalService/Review", AUTHOR),
    unary("/baton.v1.DraftService/List", DRAFTS),
    unary("/baton.v1.DraftService/Get", DRAFTS),
    unary("/baton.v1.DraftService/Save", DRAFTS),
    unary("/baton.v1.SyncService/List", READ),
    unary("/baton.v1.SyncService/Abandon", OPERATOR),
    unary("/baton.v1.SyncService/Preview", READ),
    unary("/baton.v1.SyncService/ListRefused", READ),
    unary("/baton.v1.SyncService/Pause", EMERGENCY),
    unary("/baton.v1.SyncService/Resume", EMERGENCY),
    unary("/baton.v1.SyncService/Resync", EMERGENCY),
    unary("/baton.v1.SyncService/Confirm", EMERGENCY),
    unary("/baton.v1.FeedService/Read", READ),
    stream("/baton.v1.FeedService/Follow", READ),
    unary("/baton.v1.FeedService/Acknowledge", READ),
    unary("/baton.v1.FeedService/ListChanged", READ),
    unary("/baton.v1.FeedService/ListConsumers", READ),
    unary("/baton.v1.FeedService/CreateConsumer", OPERATOR),
    unary("/baton.v1.FeedService/ResetConsumer", OPERATOR),
    unary("/baton.v1.FeedService/SkipChange", OPERATOR),
    unary("/baton.v1.FeedService/DeleteConsumer", OPERATOR),
    unary("/baton.v1.ConversationService/List", READ),
    unary("/baton.v1.ConversationService/Get", READ),
    unary("/baton.v1.ConversationService/Take", SUPPORT),
    unary("/baton.v1.ConversationService/Release", SUPPORT),
    unary("/baton.v1.ConversationService/Reply", SUPPORT),
    unary("/baton.v1.ConversationService/AddNote", SUPPORT),
    unary("/baton.v1.ConversationService/Close", SUPPORT),
    unary("/baton.v1.ApprovalService/List", READ),
    unary("/baton.v1.ApprovalService/Decide", APPROVER),
    unary("/baton.v1.DefinitionService/Get", STATISTICS),
    unary("/baton.v1.DefinitionService/List", STATISTICS),
    unary("/baton.v1.DefinitionService/ListEdits", STATISTICS),
    unary("/baton.v1.DefinitionService/PreviewTemplate", READ),
    unary("/baton.v1.DefinitionService/Validate", DRAFTS),
    unary("/baton.v1.DefinitionService/Apply", AUTHOR),
    unary("/baton.v1.DefinitionService/Delete", AUTHOR),
    unary("/baton.v1.DefinitionService/RollOut", AUTHOR),
    unary("/baton.v1.DefinitionService/SendTest", AUTHOR),
    unary("/baton.v1.SourceService/List", READ),
    unary("/baton.v1.SourceService/Try", AUTHOR),
    unary("/baton.admin.v1.ClusterService/GetCluster", AccessRequirement::AnyKey),
    unary("/baton.admin.v1.ClusterService/GetHealth", READ),
    stream("/baton.admin.v1.ClusterService/WatchCluster", READ),
    unary("/baton.admin.v1.ClusterService/GetSettings", READ),
    unary("/baton.admin.v1.ClusterService/ListOperations", READ),
    unary("/baton.admin.v1.ClusterService/SetKillSwitch", EMERGENCY),
    unary("/baton.admin.v1.ClusterService/StartScrub", AccessRequirement::OneOf(&[Role::Operator, Role::Privacy])),
    unary("/baton.admin.v1.ClusterService/Check", OPERATOR),
    unary("/baton.admin.v1.ClusterService/PreviewCatchUp", EMERGENCY),
    unary("/baton.admin.v1.ClusterService/ReleaseRestore", EMERGENCY),
    unary("/baton.admin.v1.ClusterService/PlanRebalance", OPERATOR),
    unary("/baton.admin.v1.ClusterService/ApplyPlan", OPERATOR),
    unary("/baton.admin.v1.ClusterService/MoveReplica", OPERATOR),
    unary("/baton.admin.v1.ClusterService/SplitShards", OPERATOR),
    unary("/baton.admin.v1.ClusterService/TransferLeader", OPERATOR),
    unary("/baton.admin.v1.ClusterService/PinLeader", OPERATOR),
    unary("/baton.admin.v1.ClusterService/CancelOperation", OPERATOR),
    unary("/baton.admin.v1.ClusterService/Drain", OPERATOR),
    unary("/baton.admin.v1.ClusterService/SetMaintenance", OPERATOR),
    unary("/baton.admin.v1.ClusterService/Decommission", OPERATOR),
    unary("/baton.admin.v1.ClusterService/Recommission", OPERATOR),
    unary("/baton.admin.v1.ClusterService/RemoveNode", OPERATOR),
    unary("/baton.admin.v1.ClusterService/PauseBalancer", OPERATOR),
    unary("/baton.admin.v1.ClusterService/ResumeBalancer", OPERATOR),
    unary("/baton.admin.v1.ClusterService/SetThrottles", OPERATOR),
    unary("/baton.admin.v1.ClusterService/GetAuditLog", READ),
    unary("/baton.admin.v1.ClusterService/GetDiagnostics", OPERATOR),
    unary("/baton.admin.v1.ClusterService/ListJobs", OPERATOR),
    unary("/baton.admin.v1.ClusterService/RebuildShard", ADMIN),
    unary("/baton.admin.v1.ClusterService/RebuildSystem", ADMIN),
    unary("/baton.admin.v1.ClusterService/ReleaseShard", OPERATOR),
    unary("/baton.admin.v1.ClusterService/SetSettings", ADMIN),
    unary("/baton.admin.v1.ClusterService/AdvanceClock", ADMIN),
    unary("/baton.admin.v1.ClusterService/Init", ADMIN),
    unary("/baton.admin.v1.ClusterService/GetJoinToken", ADMIN),
    unary("/baton.admin.v1.ClusterService/RenewJoinToken", ADMIN),
    stream("/baton.admin.v1.BackupService/ReadPart", AccessRequirement::OneOf(&[Role::Backup])),
    unary("/baton.admin.v1.BackupService/RequestBase", AccessRequirement::OneOf(&[Role::Operator, Role::Backup])),
    unary("/baton.admin.v1.BackupService/RecordBackup", AccessRequirement::OneOf(&[Role::Backup])),
    unary("/baton.admin.v1.BackupService/BeginRestore", ADMIN),
    unary("/baton.admin.v1.BackupService/RestorePiece", ADMIN),
    unary("/baton.admin.v1.BackupService/RestoreErasures", ADMIN),
    unary("/baton.admin.v1.AccessService/CreateKey", AccessRequirement::AdminAlways),
    unary("/baton.admin.v1.AccessService/ListKeys", AccessRequirement::AdminAlways),
    unary("/baton.admin.v1.AccessService/RotateKey", AccessRequirement::AdminAlways),
    unary("/baton.admin.v1.AccessService/RevokeKey", AccessRequirement::AdminAlways),
    unary("/baton.admin.v1.AccessService/CloseCluster", AccessRequirement::AdminAlways),
    unary("/baton.admin.v1.AccessService/GetAuthority", AccessRequirement::AnyKey),
    unary("/baton.admin.v1.AccessService/CreateLoginLink", READ),
    unary("/grpc.health.v1.Health/Check", AccessRequirement::Nothing),
    stream("/grpc.health.v1.Health/Watch", AccessRequirement::Nothing),
    stream("/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", AccessRequirement::AnyKey),
    stream("/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo", AccessRequirement::AnyKey),
    unary("/openapi.json", AccessRequirement::AnyKey),
    unary("/livez", AccessRequirement::Nothing),
    unary("/readyz", AccessRequirement::Nothing),
    unary("/metrics", AccessRequirement::AnyKey),
    // A console page also requires the roles of the API calls that it makes.
    unary("/console/{page}", READ),
    unary("/unsubscribe/{link}", AccessRequirement::Nothing),
    unary("/survey/{link}", AccessRequirement::Nothing),
    unary("/view/{link}", AccessRequirement::Nothing),
    unary("/confirm/{link}", AccessRequirement::Nothing),
    unary("/sign-up/{topic}", AccessRequirement::Nothing),
    unary("/images/{name}", AccessRequirement::Nothing),
    unary("/track/{link}", AccessRequirement::Nothing),
    unary("/inbox", AccessRequirement::Nothing),
    unary("/inbox/preferences", AccessRequirement::Nothing),
    unary("/providers/{provider}", AccessRequirement::Nothing),
];

/// Only admins may call a method that is missing from the table.
const UNLISTED: MethodAccess = unary("an unknown method", ADMIN);

/// The services about customers, which would answer wrongly or prevent a restore if they were called before it.
/// `EventService` asks for a retry of each event instead.
const CUSTOMER_SERVICES: [&str; 8] = [
    "/baton.v1.ApprovalService/",
    "/baton.v1.ContactService/",
    "/baton.v1.ConversationService/",
    "/baton.v1.CustomerService/",
    "/baton.v1.FanOutService/",
    "/baton.v1.FeedService/",
    "/baton.v1.InboxService/",
    "/baton.v1.MessageService/",
];

/// The methods of those services that the console, a backup or the setup of a new cluster need.
const SETUP_METHODS: [&str; 13] = [
    "/baton.v1.ApprovalService/List",
    "/baton.v1.ContactService/ListPairs",
    "/baton.v1.ConversationService/List",
    "/baton.v1.CustomerService/ListErasures",
    "/baton.v1.CustomerService/ListMembers",
    "/baton.v1.CustomerService/ListSegments",
    "/baton.v1.CustomerService/Search",
    "/baton.v1.FanOutService/List",
    "/baton.v1.FeedService/CreateConsumer",
    "/baton.v1.FeedService/DeleteConsumer",
    "/baton.v1.FeedService/ListConsumers",
    "/baton.v1.MessageService/List",
    "/baton.v1.MessageService/ListProviders",
];

/// Whether the callers of a method must try again while the cluster waits for its restore.
pub fn waits_for_restore(path: &str) -> bool {
    CUSTOMER_SERVICES.iter().any(|service| path.starts_with(service)) && !SETUP_METHODS.contains(&path)
}

/// Whether a node refuses a method once it has been removed. It still gives out its own log.
pub fn needs_membership(path: &str) -> bool {
    path.starts_with("/baton.") && path != "/baton.admin.v1.ClusterService/GetDiagnostics"
}

/// The full names of the gRPC services, such as `baton.v1.EventService`.
pub fn services() -> BTreeSet<&'static str> {
    let first_parts = METHODS.iter().filter_map(|method| method.path.split('/').nth(1));
    first_parts.filter(|name| name.starts_with("baton.")).collect()
}

/// The row of a path. An unknown path requires the role `admin`.
pub fn by_path(path: &str) -> &'static MethodAccess {
    METHODS.iter().find(|method| method.path == path).unwrap_or(&UNLISTED)
}

const fn unary(path: &'static str, requirement: AccessRequirement) -> MethodAccess {
    MethodAccess { path, requirement, is_stream: false }
}

const fn stream(path: &'static str, requirement: AccessRequirement) -> MethodAccess {
    MethodAccess { path, requirement, is_stream: true }
}

#[cfg(test)]
mod tests;
