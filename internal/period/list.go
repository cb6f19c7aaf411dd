package period

import "time"

const (
	day  = 24 * time.Hour
	week = 7 * day
)

// All is every period, in the order of this file.
var All []*Period

func add(p *Period) *Period {
	All = append(All, p)
	return p
}

// Periods of logs.
var (
	Retention = add(&Period{
		Name: "Retention", Default: week, Floor: 10 * time.Second,
		Setting: "retention.ms, log.retention.hours",
		Effect:  "records are deleted",
	})
	LocalRetention = add(&Period{
		Name: "LocalRetention", Default: week, Floor: 4 * time.Second,
		Setting: "local.retention.ms, remote.copy.lag.ms",
		Effect:  "tiered records leave the disk",
	})
	SegmentAge = add(&Period{
		Name: "SegmentAge", Default: week, Floor: 3 * time.Second,
		Setting: "segment.ms, log.roll.hours, segment.jitter.ms, min.compaction.lag.ms, max.compaction.lag.ms",
		Effect:  "a segment is closed, and its records may be compacted",
	})
	Tombstones = add(&Period{
		Name: "Tombstones", Default: day, Floor: 4 * time.Second,
		Setting: "delete.retention.ms, log.cleaner.delete.retention.ms",
		Effect:  "compaction drops a tombstone or a transaction marker",
	})
	ProducerExpiry = add(&Period{
		Name: "ProducerExpiry", Default: day, Floor: 20 * time.Second,
		Setting: "producer.id.expiration.ms",
		Effect:  "a partition forgets a silent producer",
	})
	ScaleSettle = add(&Period{
		Name: "ScaleSettle", Default: 7 * time.Minute, Floor: 20 * time.Second,
		Setting: "scale.settle.ms",
		Effect:  "an ordered topic that has grown is sealed",
	})
)

// Periods of the store.
var (
	Purge = add(&Period{
		Name: "Purge", Default: 5 * time.Minute, Floor: 15 * time.Second,
		Effect: "deleted data is purged from Badger again",
	})
	PurgePatience = add(&Period{
		Name: "PurgePatience", Default: 4 * time.Minute, Floor: 15 * time.Second,
		Effect: "a purge stops waiting for deletions to pause",
	})
	Scrub = add(&Period{
		Name: "Scrub", Default: week, Floor: 15 * time.Second,
		Setting: "--scrub-interval, --tier-scrub-interval",
		Effect:  "all batches are verified again",
	})
	FirstScrub = add(&Period{
		Name: "FirstScrub", Default: 10 * time.Minute, Floor: 15 * time.Second,
		Effect: "a new store is verified for the first time",
	})
	UnreadLog = add(&Period{
		Name: "UnreadLog", Default: 10 * time.Minute, Floor: 10 * time.Second,
		Effect: "large writes to a log without readers bypass the page cache",
	})
)

// Periods of the tier.
var (
	TierUpload = add(&Period{
		Name: "TierUpload", Default: 5 * time.Minute, Floor: 3 * time.Second,
		Setting: "--tier-interval",
		Effect:  "records that do not fill an object are uploaded",
	})
	TierSweep = add(&Period{
		Name: "TierSweep", Default: 24 * time.Hour, Floor: 15 * time.Second,
		Effect: "an active partition's objects are compared with its manifest, after one period for each 1,000 files",
	})
	TierMerge = add(&Period{
		Name: "TierMerge", Default: 24 * time.Hour, Floor: 8 * time.Second,
		Effect: "a partition's small objects are merged",
	})
	BackupGrace = add(&Period{
		Name: "BackupGrace", Default: 24 * time.Hour, Floor: 10 * time.Second,
		Setting: "--tier-backup-grace",
		Effect:  "the backup of a deleted topic is purged",
	})
	TierCatalog = add(&Period{
		Name: "TierCatalog", Default: time.Hour, Floor: 15 * time.Second,
		Effect: "the catalog is written although it is unchanged",
	})
)

// Periods of clients.
var (
	Offsets = add(&Period{
		Name: "Offsets", Default: week, Floor: 30 * time.Second,
		Setting: "offsets.retention.minutes",
		Effect:  "a committed offset that no member uses expires",
	})
	EmptyGroups = add(&Period{
		Name: "EmptyGroups", Default: 10 * time.Minute, Floor: 10 * time.Second,
		Setting: "offsets.retention.check.interval.ms",
		Effect:  "a group without members and offsets is removed",
	})
	TransactionalIDs = add(&Period{
		Name: "TransactionalIDs", Default: week, Floor: 30 * time.Second,
		Setting: "transactional.id.expiration.ms",
		Effect:  "an unused transactional id expires",
	})
	TransactionalIDEviction = add(&Period{
		Name: "TransactionalIDEviction", Default: time.Hour, Floor: 10 * time.Second,
		Effect: "an unused transactional id may expire early, if memory is short",
	})
	FetchSessions = add(&Period{
		Name: "FetchSessions", Default: 2 * time.Minute, Floor: 10 * time.Second,
		Effect: "an idle fetch session may make room for another",
	})
	IdleConnections = add(&Period{
		Name: "IdleConnections", Default: 10 * time.Minute, Floor: 20 * time.Second,
		Setting: "connections.max.idle.ms",
		Effect:  "a Kafka connection without requests is closed",
	})
	// RegistryReload stays below Tombstones, so that no copy misses a deletion.
	RegistryReload = add(&Period{
		Name: "RegistryReload", Default: time.Hour, Floor: 2 * time.Second,
		Effect: "a node's unused copy of the schema registry is read from the start",
	})
)

// Periods of the cluster.
var (
	LostNodes = add(&Period{
		Name: "LostNodes", Default: 10 * time.Minute, Floor: 10 * time.Second,
		Setting: "--cluster-lost-after",
		Effect:  "the replicas of a node that is down are reassigned, if a node is spare",
	})
	NodeFlaps = add(&Period{
		Name: "NodeFlaps", Default: 10 * time.Minute, Floor: 10 * time.Second,
		Effect: "the controller forgets a node's earlier outages",
	})
	StoreSequence = add(&Period{
		Name: "StoreSequence", Default: 10 * time.Minute, Floor: 15 * time.Second,
		Effect: "the metadata records how far a node's store has come",
	})
	Probation = add(&Period{
		Name: "Probation", Default: 10 * time.Minute, Floor: 10 * time.Second,
		Effect: "leadership may return to a recovered disk or replica, at the latest",
	})
	ProbationReset = add(&Period{
		Name: "ProbationReset", Default: time.Hour, Floor: 20 * time.Second,
		Effect: "earlier faults of a disk or replica stop lengthening its probation",
	})
)

// Periods of security.
var (
	ConsoleSessions = add(&Period{
		Name: "ConsoleSessions", Default: 12 * time.Hour, Floor: 10 * time.Second,
		Effect: "a session of the console ends",
	})
	JoinTokens = add(&Period{
		Name: "JoinTokens", Default: day, Floor: 20 * time.Second,
		Setting: "--ttl",
		Effect:  "a join token expires",
	})
	DelegationTokenExpiry = add(&Period{
		Name: "DelegationTokenExpiry", Default: day, Floor: 20 * time.Second,
		Setting: "delegation.token.expiry.time.ms",
		Effect:  "a delegation token that nobody renews expires",
	})
	DelegationTokenLifetime = add(&Period{
		Name: "DelegationTokenLifetime", Default: week, Floor: 30 * time.Second,
		Setting: "delegation.token.max.lifetime.ms",
		Effect:  "a delegation token expires despite renewals",
	})
	DelegationTokenSweep = add(&Period{
		Name: "DelegationTokenSweep", Default: time.Hour, Floor: 10 * time.Second,
		Setting: "delegation.token.expiry.check.interval.ms",
		Effect:  "expired delegation tokens are removed",
	})
	CertificateWarning = add(&Period{
		Name: "CertificateWarning", Default: 30 * day, Floor: 30 * time.Second,
		Effect: "a certificate with no more time left is logged as expiring",
	})
	CertificateReminder = add(&Period{
		Name: "CertificateReminder", Default: day, Floor: 10 * time.Second,
		Effect: "that warning is repeated",
	})
	OAuthKeys = add(&Period{
		Name: "OAuthKeys", Default: time.Hour, Floor: 15 * time.Second,
		Setting: "sasl.oauthbearer.jwks.endpoint.refresh.ms",
		Effect:  "the issuer's keys are fetched again",
	})
	// DeniedAgents is by default longer than any component's backoff.
	DeniedAgents = add(&Period{
		Name: "DeniedAgents", Default: 2 * time.Minute, Floor: 30 * time.Second,
		Effect: "health forgets an ACL that an agent has stopped asking for",
	})
)

// Periods of agents.
var (
	EphemeralHosts = add(&Period{
		Name: "EphemeralHosts", Default: 15 * time.Minute, Floor: 20 * time.Second,
		Effect: "a silent ephemeral host is removed",
	})
	IdleFiles = add(&Period{
		Name: "IdleFiles", Default: 2 * time.Minute, Floor: 20 * time.Second,
		Setting: "idleTimeout",
		Effect:  "taildir closes a file that does not grow",
	})
	SinkFailures = add(&Period{
		Name: "SinkFailures", Default: time.Hour, Floor: 5 * time.Second,
		Effect: "earlier failures stop lengthening a load-balanced sink's backoff",
	})
	RestartNotice = add(&Period{
		Name: "RestartNotice", Default: 2 * time.Minute, Floor: 10 * time.Second,
		Effect: "the notice of a restarted component ends",
	})
)

// Periods of Iceberg tables.
var (
	IcebergCommit = add(&Period{
		Name: "IcebergCommit", Default: 5 * time.Minute, Floor: time.Second,
		Setting: "commitInterval",
		Effect:  "an iceberg sink commits",
	})
	IcebergMaintenance = add(&Period{
		Name: "IcebergMaintenance", Default: 10 * time.Minute, Floor: 5 * time.Second,
		Effect: "a table without new records is maintained",
	})
	SnapshotAge = add(&Period{
		Name: "SnapshotAge", Default: 5 * day, Floor: 20 * time.Second,
		Effect: "a snapshot expires, unless its table sets another age",
	})
	TableGrace = add(&Period{
		Name: "TableGrace", Default: time.Hour, Floor: 15 * time.Second,
		Effect: "files that no snapshot needs are deleted",
	})
	TableSweep = add(&Period{
		Name: "TableSweep", Default: day, Floor: 20 * time.Second,
		Effect: "a table's directories are searched for the sink's orphans",
	})
)
