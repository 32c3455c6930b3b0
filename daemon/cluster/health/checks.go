package health

import "time"

// Check declares one kind of problem. "tarn status" lists the problems, the metric tarn_problems counts the same
// problems by code, and docs/operations/alerts.yml is generated with one alert for each check. So a condition and its
// thresholds exist only in this package.
type Check struct {
	Code       string        // stable, for programs; docs/reference/health.md explains it
	AlertAfter time.Duration // how long the problem must last until its alert fires
	Summary    string        // of the alert
}

// Checks has all declarations. Do not change it.
var Checks []Check

func declare(code string, alertAfter time.Duration, summary string) string {
	Checks = append(Checks, Check{code, alertAfter, summary})
	return code
}

// The codes of all problems.
var (
	RowsOutOfReach = declare("rows_out_of_reach", time.Minute, "Rows cannot be read")
	RowsAtRisk     = declare("rows_at_risk", time.Minute, "The next disk failure loses rows")
	CommitsAtRisk  = declare("commits_at_risk", 2*time.Minute, "The only voter has the only copy of new commits")
	WritesFailing  = declare("writes_failing", time.Minute, "Writes fail")
	CallsFailing   = declare("calls_failing", 0, "Calls fail because of damaged data or a bug")
	NoLeader       = declare("no_leader", 30*time.Second, "A node knows no leader, so it cannot write")
	VotesShort     = declare("votes_short", 2*time.Minute, "Too few voters are up")
	LeaderUnstable = declare("leader_unstable", 0, "The leader changes again and again")
	OneNodeStores  = declare("one_node_stores", 2*time.Minute, "One node of several stores all copies of new rows")
	ZoneRisk       = declare("zone_risk", 10*time.Minute, "The cluster does not survive the failure of a zone")

	ReplicaDiverged   = declare("replica_diverged", 0, "The catalog of a node differs from that of the majority")
	ReplicasDiffer    = declare("replicas_differ", 0, "The catalogs of two nodes differ, and no majority decides")
	ReplicaUncompared = declare("replica_uncompared", 5*time.Minute,
		"A node has stopped comparing its catalog with the others")

	LinkDown     = declare("link_down", time.Minute, "A node cannot call another node that is running")
	NodeDown     = declare("node_down", 2*time.Minute, "A node is down")
	NodeLost     = declare("node_lost", 2*time.Minute, "A node was evicted")
	NodeHeld     = declare("node_held", 2*time.Minute, "More nodes are unreachable than may be marked as down")
	NodeSilent   = declare("node_silent", 2*time.Minute, "A node does not answer")
	NodeUnready  = declare("node_unready", 5*time.Minute, "A node is running but cannot serve")
	NodeCopied   = declare("node_copied", 0, "Two processes have the identity of one node")
	NodePanicked = declare("node_panicked", 0, "A bug has failed a request or a job")
	SafeMode     = declare("safe_mode", 10*time.Minute, "A node runs no jobs of users")
	ClockWrong   = declare("clock_wrong", time.Minute, "The clock of a node is wrong")
	CatalogClock = declare("catalog_clock", time.Minute, "The time of the catalog is far ahead")
	ClockLeap    = declare("clock_leap", time.Minute, "Nothing expires, because the time has leapt")
	ManifestLost = declare("manifest_lost", time.Minute, "A node has no intact copy of a manifest")
	DirFilling   = declare("dir_filling", 5*time.Minute,
		"A node directory or a vault is running out of bytes or inodes")
	DirFull = declare("dir_full", 30*time.Second, "The directory of a node is full")

	DiskFilling = declare("disk_filling", 5*time.Minute, "A disk is running out of bytes or inodes")
	DiskFull    = declare("disk_full", time.Minute, "A disk is too full for new rows")
	DiskSuspect = declare("disk_suspect", 2*time.Minute, "A disk has failed, has stalled or is slow")
	DiskDown    = declare("disk_down", 2*time.Minute, "A disk is down")
	DiskLost    = declare("disk_lost", 2*time.Minute, "A disk was evicted")
	DiskDrained = declare("disk_drained", 10*time.Minute, "A drained disk can be removed")
	DiskNoPlace = declare("disk_no_place", 10*time.Minute,
		"No disk can take the shards of an evicted or drained disk")
	DiskBad           = declare("disk_bad", 5*time.Minute, "A disk has damaged or missing shards")
	DiskTier          = declare("disk_tier", 10*time.Minute, "A node was started with the wrong tier for a disk")
	ScrubOverdue      = declare("scrub_overdue", 10*time.Minute, "A disk was not scrubbed for 30 days")
	ShardsQuarantined = declare("shards_quarantined", 5*time.Minute, "Shards could not be rebuilt")
	MergeBacklog      = declare("merge_backlog", 10*time.Minute, "Merges fall behind the writes")
	LeaseLarge        = declare("lease_large", 30*time.Minute, "A mount or a gateway keeps large old table versions")

	QuotaFilling       = declare("quota_filling", 5*time.Minute, "A schema has nearly reached its quota")
	DefinitionsFilling = declare("definitions_filling", 5*time.Minute, "The memory for definitions is running out")

	CertificateExpiring = declare("certificate_expiring", time.Minute, "A certificate expires soon, or has expired")
	CertificateInvalid  = declare("certificate_invalid", 2*time.Minute, "The files of a certificate cannot be reloaded")
	OldAuthority        = declare("old_authority", time.Hour, "A rotation of the certificate authority is unfinished")
	KeyNotSaved         = declare("key_not_saved", 10*time.Minute, "No copy of the master key was confirmed")
	KeyRingError        = declare("key_ring_error", 2*time.Minute, "A node cannot use the key ring")

	ArchiveDamaged   = declare("archive_damaged", time.Minute, "A vault has lost archived rows")
	BackupDamaged    = declare("backup_damaged", 10*time.Minute, "The last backup in a vault is damaged")
	BackupFailed     = declare("backup_failed", 10*time.Minute, "A scheduled backup has failed")
	BackupOverdue    = declare("backup_overdue", time.Minute, "A scheduled backup is overdue")
	BackupUnverified = declare("backup_unverified", 10*time.Minute, "A schedule has no recent backup that was verified")
	RestoreStalled   = declare("restore_stalled", time.Minute, "An unfinished restore makes no progress")
	StandbyBehind    = declare("standby_behind", time.Minute, "The standby is more than two days behind")

	SyncFailed  = declare("sync_failed", time.Minute, "An error has stopped a replication")
	SyncDown    = declare("sync_down", time.Minute, "The program tarn sync is not running")
	SyncBehind  = declare("sync_behind", time.Minute, "A replicated schema is more than five minutes behind")
	SyncStale   = declare("sync_stale", 10*time.Minute, "A replicated table is stopped or stale")
	SyncHeldLog = declare("sync_held_log", time.Minute, "The source of a replication retains more than 10 GiB of log")

	RecordsRejected = declare("records_rejected", time.Minute, "Records of a typed topic did not become rows")

	JobSuspended       = declare("job_suspended", time.Minute, "A job was suspended after crashes or by a restore")
	JobFailing         = declare("job_failing", 10*time.Minute, "A task, materialized view, copy job or webhook fails")
	MaintenanceFailing = declare("maintenance_failing", 5*time.Minute, "A background job of a node keeps failing")
)
