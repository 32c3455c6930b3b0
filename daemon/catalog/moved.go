package catalog

import (
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/attempts"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/epochs"
	"github.com/tarnlake/tarn/daemon/catalog/external"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/namespace"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/catalog/sequences"
	"github.com/tarnlake/tarn/daemon/catalog/tabledef"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/daemon/catalog/tasks"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/tiering/policy"
	"iter"
)

// This file forwards the names that have moved to the parts, until their callers are updated.

// CheckText is base.CheckText.
//
//go:fix inline
func CheckText(what string, text string, limit int) error {
	return base.CheckText(what, text, limit)
}

// MaxIDBytes is base.MaxIDBytes.
//
//go:fix inline
const MaxIDBytes = base.MaxIDBytes

// Archived is mvcc.Archived.
//
//go:fix inline
type Archived = mvcc.Archived

// FileHash is mvcc.FileHash.
//
//go:fix inline
type FileHash = mvcc.FileHash

// DetailTransaction is mvcc.DetailTransaction.
//
//go:fix inline
const DetailTransaction = mvcc.DetailTransaction

// CommitsAfter is mvcc.CommitsAfter.
//
//go:fix inline
func CommitsAfter(history []mvcc.Commit, v base.Version) iter.Seq[[]mvcc.Commit] {
	return mvcc.CommitsAfter(history, v)
}

// NewStripe is topology.NewStripe.
//
//go:fix inline
type NewStripe = topology.NewStripe

// OperationMerge is mvcc.OperationMerge.
//
//go:fix inline
const OperationMerge = mvcc.OperationMerge

// Constraints is mvcc.Constraints.
//
//go:fix inline
type Constraints = mvcc.Constraints

// ConstraintNames is tablerules.ConstraintNames.
//
//go:fix inline
func ConstraintNames(table string, o wire.TableOptions) (names []string) {
	return tablerules.ConstraintNames(table, o)
}

// CheckedColumns is tablerules.CheckedColumns.
//
//go:fix inline
func CheckedColumns(c wire.Check) (names []string) {
	return tablerules.CheckedColumns(c)
}

// CopyJob is external.CopyJob.
//
//go:fix inline
type CopyJob = external.CopyJob

// ExistsError is namespace.ExistsError.
//
//go:fix inline
func ExistsError(name string) error {
	return namespace.ExistsError(name)
}

// TableDefinition is tabledef.TableDefinition.
//
//go:fix inline
type TableDefinition = tabledef.TableDefinition

// DiskFacts is topology.DiskFacts.
//
//go:fix inline
type DiskFacts = topology.DiskFacts

// Epochs is epochs.Epochs.
//
//go:fix inline
type Epochs = epochs.Epochs

// FeatureGate is protocols.FeatureGate.
//
//go:fix inline
type FeatureGate = protocols.FeatureGate

// Gates is protocols.Gates.
//
//go:fix inline
type Gates = protocols.Gates

// FeedLayout is tabledef.FeedLayout.
//
//go:fix inline
type FeedLayout = tabledef.FeedLayout

// Source is mvcc.Source.
//
//go:fix inline
type Source = mvcc.Source

// DetailSkipsLost is mvcc.DetailSkipsLost.
//
//go:fix inline
const DetailSkipsLost = mvcc.DetailSkipsLost

// GarbageShards is topology.GarbageShards.
//
//go:fix inline
type GarbageShards = topology.GarbageShards

// GarbageStripe is topology.GarbageStripe.
//
//go:fix inline
type GarbageStripe = topology.GarbageStripe

// InheritedProperties is mvcc.InheritedProperties.
//
//go:fix inline
func InheritedProperties(commits []mvcc.Commit) []wire.Properties {
	return mvcc.InheritedProperties(commits)
}

// MaxUnfinishedAttempts is attempts.MaxUnfinishedAttempts.
//
//go:fix inline
const MaxUnfinishedAttempts = attempts.MaxUnfinishedAttempts

// JobKind is attempts.JobKind.
//
//go:fix inline
type JobKind = attempts.JobKind

// JobID is attempts.JobID.
//
//go:fix inline
type JobID = attempts.JobID

// UnfinishedAttempts is attempts.UnfinishedAttempts.
//
//go:fix inline
type UnfinishedAttempts = attempts.UnfinishedAttempts

// JobAttempts is attempts.JobAttempts.
//
//go:fix inline
type JobAttempts = attempts.JobAttempts

// JobTask is attempts.JobTask.
//
//go:fix inline
const JobTask = attempts.JobTask

// JobRefresh is attempts.JobRefresh.
//
//go:fix inline
const JobRefresh = attempts.JobRefresh

// JobCopy is attempts.JobCopy.
//
//go:fix inline
const JobCopy = attempts.JobCopy

// JobBackfill is attempts.JobBackfill.
//
//go:fix inline
const JobBackfill = attempts.JobBackfill

// JobFeed is attempts.JobFeed.
//
//go:fix inline
const JobFeed = attempts.JobFeed

// JobWebhook is attempts.JobWebhook.
//
//go:fix inline
const JobWebhook = attempts.JobWebhook

// ShardFile is topology.ShardFile.
//
//go:fix inline
type ShardFile = topology.ShardFile

// SegmentFile is topology.SegmentFile.
//
//go:fix inline
func SegmentFile(id base.SegmentID) topology.ShardFile {
	return topology.SegmentFile(id)
}

// ParseShardFile is topology.ParseShardFile.
//
//go:fix inline
func ParseShardFile(name string) (topology.ShardFile, error) {
	return topology.ParseShardFile(name)
}

// Location is topology.Location.
//
//go:fix inline
type Location = topology.Location

// Verdict is topology.Verdict.
//
//go:fix inline
type Verdict = topology.Verdict

// Keep is topology.Keep.
//
//go:fix inline
const Keep = topology.Keep

// Trash is topology.Trash.
//
//go:fix inline
const Trash = topology.Trash

// Wait is topology.Wait.
//
//go:fix inline
const Wait = topology.Wait

// Namespace is namespace.Namespace.
//
//go:fix inline
type Namespace = namespace.Namespace

// NodeIDs is topology.NodeIDs.
//
//go:fix inline
func NodeIDs(nodes []*topology.Node) []string {
	return topology.NodeIDs(nodes)
}

// CheckNodeNames is topology.CheckNodeNames.
//
//go:fix inline
func CheckNodeNames(name string, zone string) error {
	return topology.CheckNodeNames(name, zone)
}

// MergeOptions is tablerules.MergeOptions.
//
//go:fix inline
func MergeOptions(old wire.TableOptions, changed wire.TableOptions) wire.TableOptions {
	return tablerules.MergeOptions(old, changed)
}

// DefaultFlushInterval is tablerules.DefaultFlushInterval.
//
//go:fix inline
const DefaultFlushInterval = tablerules.DefaultFlushInterval

// MinFlushInterval is tablerules.MinFlushInterval.
//
//go:fix inline
const MinFlushInterval = tablerules.MinFlushInterval

// MaxFlushInterval is tablerules.MaxFlushInterval.
//
//go:fix inline
const MaxFlushInterval = tablerules.MaxFlushInterval

// DefaultRetainVersions is tablerules.DefaultRetainVersions.
//
//go:fix inline
const DefaultRetainVersions = tablerules.DefaultRetainVersions

// DefaultRetainFor is tablerules.DefaultRetainFor.
//
//go:fix inline
const DefaultRetainFor = tablerules.DefaultRetainFor

// Origin is mvcc.Origin.
//
//go:fix inline
type Origin = mvcc.Origin

// RowChange is mvcc.RowChange.
//
//go:fix inline
type RowChange = mvcc.RowChange

// OriginProperty is mvcc.OriginProperty.
//
//go:fix inline
const OriginProperty = mvcc.OriginProperty

// ParseOrigin is mvcc.ParseOrigin.
//
//go:fix inline
func ParseOrigin(text string) (o mvcc.Origin, err error) {
	return mvcc.ParseOrigin(text)
}

// Merged is mvcc.Merged.
//
//go:fix inline
type Merged = mvcc.Merged

// Input is mvcc.Input.
//
//go:fix inline
type Input = mvcc.Input

// NewMerged is mvcc.NewMerged.
//
//go:fix inline
func NewMerged(part base.SegmentID, rows int64, inputs []mvcc.Input) (*mvcc.Merged, error) {
	return mvcc.NewMerged(part, rows, inputs)
}

// ChangeUpdate is mvcc.ChangeUpdate.
//
//go:fix inline
const ChangeUpdate = mvcc.ChangeUpdate

// ChangeDelete is mvcc.ChangeDelete.
//
//go:fix inline
const ChangeDelete = mvcc.ChangeDelete

// Protocol is protocols.Protocol.
//
//go:fix inline
type Protocol = protocols.Protocol

// ProtocolRange is protocols.ProtocolRange.
//
//go:fix inline
type ProtocolRange = protocols.ProtocolRange

// BuildProtocols is protocols.BuildProtocols.
//
//go:fix inline
func BuildProtocols() protocols.ProtocolRange {
	return protocols.BuildProtocols()
}

// ParseProtocolRange is protocols.ParseProtocolRange.
//
//go:fix inline
func ParseProtocolRange(text string) (s protocols.ProtocolRange, err error) {
	return protocols.ParseProtocolRange(text)
}

// OldestProtocol is protocols.OldestProtocol.
//
//go:fix inline
const OldestProtocol = protocols.OldestProtocol

// NewestProtocol is protocols.NewestProtocol.
//
//go:fix inline
const NewestProtocol = protocols.NewestProtocol

// Original is tabledef.Original.
//
//go:fix inline
type Original = tabledef.Original

// Provenance is tabledef.Provenance.
//
//go:fix inline
type Provenance = tabledef.Provenance

// Stage is purges.Stage.
//
//go:fix inline
type Stage = purges.Stage

// Erasure is purges.Erasure.
//
//go:fix inline
type Erasure = purges.Erasure

// Renamed is purges.Renamed.
//
//go:fix inline
type Renamed = purges.Renamed

// HashBytes is purges.HashBytes.
//
//go:fix inline
const HashBytes = purges.HashBytes

// Purge is purges.Purge.
//
//go:fix inline
type Purge = purges.Purge

// Rewriting is purges.Rewriting.
//
//go:fix inline
const Rewriting = purges.Rewriting

// Draining is purges.Draining.
//
//go:fix inline
const Draining = purges.Draining

// Verifying is purges.Verifying.
//
//go:fix inline
const Verifying = purges.Verifying

// Compacting is purges.Compacting.
//
//go:fix inline
const Compacting = purges.Compacting

// Cleaning is purges.Cleaning.
//
//go:fix inline
const Cleaning = purges.Cleaning

// Refused is purges.Refused.
//
//go:fix inline
const Refused = purges.Refused

// PurgedKeys is purges.PurgedKeys.
//
//go:fix inline
type PurgedKeys = purges.PurgedKeys

// PurgedKeysProtocol is protocols.PurgedKeysProtocol.
//
//go:fix inline
const PurgedKeysProtocol = protocols.PurgedKeysProtocol

// Match is purges.Match.
//
//go:fix inline
type Match = purges.Match

// MatchOf is purges.MatchOf.
//
//go:fix inline
func MatchOf(kind wire.TableKind) purges.Match {
	return purges.MatchOf(kind)
}

// MatchColumn is purges.MatchColumn.
//
//go:fix inline
const MatchColumn = purges.MatchColumn

// MatchRecords is purges.MatchRecords.
//
//go:fix inline
const MatchRecords = purges.MatchRecords

// MatchUploads is purges.MatchUploads.
//
//go:fix inline
const MatchUploads = purges.MatchUploads

// MatchParts is purges.MatchParts.
//
//go:fix inline
const MatchParts = purges.MatchParts

// MatchChunks is purges.MatchChunks.
//
//go:fix inline
const MatchChunks = purges.MatchChunks

// MatchView is purges.MatchView.
//
//go:fix inline
const MatchView = purges.MatchView

// MatchNone is purges.MatchNone.
//
//go:fix inline
const MatchNone = purges.MatchNone

// StepKind is purges.StepKind.
//
//go:fix inline
type StepKind = purges.StepKind

// Step is purges.Step.
//
//go:fix inline
type Step = purges.Step

// TableStep is purges.TableStep.
//
//go:fix inline
const TableStep = purges.TableStep

// NodeStep is purges.NodeStep.
//
//go:fix inline
const NodeStep = purges.NodeStep

// DiskStep is purges.DiskStep.
//
//go:fix inline
const DiskStep = purges.DiskStep

// BackupsStep is purges.BackupsStep.
//
//go:fix inline
const BackupsStep = purges.BackupsStep

// VolumesStep is purges.VolumesStep.
//
//go:fix inline
const VolumesStep = purges.VolumesStep

// ManualStep is purges.ManualStep.
//
//go:fix inline
const ManualStep = purges.ManualStep

// Target is purges.Target.
//
//go:fix inline
type Target = purges.Target

// Relative is purges.Relative.
//
//go:fix inline
type Relative = purges.Relative

// IdentifiesRows is purges.IdentifiesRows.
//
//go:fix inline
func IdentifiesRows(f schema.Field) bool {
	return purges.IdentifiesRows(f)
}

// Unreadiness is topology.Unreadiness.
//
//go:fix inline
type Unreadiness = topology.Unreadiness

// Ready is topology.Ready.
//
//go:fix inline
const Ready = topology.Ready

// Starting is topology.Starting.
//
//go:fix inline
const Starting = topology.Starting

// Stopping is topology.Stopping.
//
//go:fix inline
const Stopping = topology.Stopping

// Silent is topology.Silent.
//
//go:fix inline
const Silent = topology.Silent

// LogFull is topology.LogFull.
//
//go:fix inline
const LogFull = topology.LogFull

// Diverged is topology.Diverged.
//
//go:fix inline
const Diverged = topology.Diverged

// External is external.External.
//
//go:fix inline
type External = external.External

// DiskSpace is mvcc.DiskSpace.
//
//go:fix inline
func DiskSpace(bytes int64) int64 {
	return mvcc.DiskSpace(bytes)
}

// OperationRollback is mvcc.OperationRollback.
//
//go:fix inline
const OperationRollback = mvcc.OperationRollback

// SavedTree is mvcc.SavedTree.
//
//go:fix inline
type SavedTree = mvcc.SavedTree

// Sequence is sequences.Sequence.
//
//go:fix inline
type Sequence = sequences.Sequence

// ShardAt is topology.ShardAt.
//
//go:fix inline
type ShardAt = topology.ShardAt

// OperationRestore is mvcc.OperationRestore.
//
//go:fix inline
const OperationRestore = mvcc.OperationRestore

// SourceVersion is mvcc.SourceVersion.
//
//go:fix inline
type SourceVersion = mvcc.SourceVersion

// PolicyOf is tablerules.PolicyOf.
//
//go:fix inline
func PolicyOf(o wire.TableOptions) *policy.Policy {
	return tablerules.PolicyOf(o)
}

// Task is tasks.Task.
//
//go:fix inline
type Task = tasks.Task

// TaskRun is tasks.TaskRun.
//
//go:fix inline
type TaskRun = tasks.TaskRun

// Tasks is tasks.Tasks.
//
//go:fix inline
type Tasks = tasks.Tasks

// NoTaskError is tasks.NoTaskError.
//
//go:fix inline
func NoTaskError(name string) error {
	return tasks.NoTaskError(name)
}

// Bound is mvcc.Bound.
//
//go:fix inline
type Bound = mvcc.Bound

// Topology is topology.Topology.
//
//go:fix inline
type Topology = topology.Topology

// Node is topology.Node.
//
//go:fix inline
type Node = topology.Node

// NodeState is topology.NodeState.
//
//go:fix inline
type NodeState = topology.NodeState

// Disk is topology.Disk.
//
//go:fix inline
type Disk = topology.Disk

// DiskState is topology.DiskState.
//
//go:fix inline
type DiskState = topology.DiskState

// GroupID is topology.GroupID.
//
//go:fix inline
type GroupID = topology.GroupID

// Group is topology.Group.
//
//go:fix inline
type Group = topology.Group

// Slot is topology.Slot.
//
//go:fix inline
type Slot = topology.Slot

// Stripe is topology.Stripe.
//
//go:fix inline
type Stripe = topology.Stripe

// Shard is topology.Shard.
//
//go:fix inline
type Shard = topology.Shard

// Slots is topology.Slots.
//
//go:fix inline
type Slots = topology.Slots

// Quarantined is topology.Quarantined.
//
//go:fix inline
type Quarantined = topology.Quarantined

// NodeUp is topology.NodeUp.
//
//go:fix inline
const NodeUp = topology.NodeUp

// NodeDown is topology.NodeDown.
//
//go:fix inline
const NodeDown = topology.NodeDown

// NodeLost is topology.NodeLost.
//
//go:fix inline
const NodeLost = topology.NodeLost

// StayedDown is topology.StayedDown.
//
//go:fix inline
const StayedDown = topology.StayedDown

// OperatorSaid is topology.OperatorSaid.
//
//go:fix inline
const OperatorSaid = topology.OperatorSaid

// DiskUp is topology.DiskUp.
//
//go:fix inline
const DiskUp = topology.DiskUp

// DiskSuspect is topology.DiskSuspect.
//
//go:fix inline
const DiskSuspect = topology.DiskSuspect

// DiskDown is topology.DiskDown.
//
//go:fix inline
const DiskDown = topology.DiskDown

// DiskDraining is topology.DiskDraining.
//
//go:fix inline
const DiskDraining = topology.DiskDraining

// DiskLost is topology.DiskLost.
//
//go:fix inline
const DiskLost = topology.DiskLost

// Tree is mvcc.Tree.
//
//go:fix inline
type Tree = mvcc.Tree

// Walker is mvcc.Walker.
//
//go:fix inline
type Walker = mvcc.Walker

// TreeDigest is mvcc.TreeDigest.
//
//go:fix inline
type TreeDigest = mvcc.TreeDigest

// FinalLevel is mvcc.FinalLevel.
//
//go:fix inline
const FinalLevel = mvcc.FinalLevel

// Totals is mvcc.Totals.
//
//go:fix inline
type Totals = mvcc.Totals

// NewSegmentID is base.NewSegmentID.
//
//go:fix inline
func NewSegmentID(epoch base.Epoch, n uint32) base.SegmentID {
	return base.NewSegmentID(epoch, n)
}

// ParseSegmentID is base.ParseSegmentID.
//
//go:fix inline
func ParseSegmentID(s string) (base.SegmentID, error) {
	return base.ParseSegmentID(s)
}

// Deleted is mvcc.Deleted.
//
//go:fix inline
type Deleted = mvcc.Deleted

// Vaults is vaults.Vaults.
//
//go:fix inline
type Vaults = vaults.Vaults

// Vault is vaults.Vault.
//
//go:fix inline
type Vault = vaults.Vault

// WindowSize is mvcc.WindowSize.
//
//go:fix inline
const WindowSize = mvcc.WindowSize

// HasName is Namespace.IsTaken.
//
//go:fix inline
func (s *State) HasName(name string) bool { return s.Namespace.IsTaken(name) }

// SequenceByID is SequenceStore.ByID.
//
//go:fix inline
func (s *State) SequenceByID(id string) *sequences.Sequence { return s.SequenceStore.ByID(id) }

// SequencesOf is SequenceStore.OwnedBy.
//
//go:fix inline
func (s *State) SequencesOf(table TableID) []*sequences.Sequence {
	return s.SequenceStore.OwnedBy(table)
}

// DescribeDefaults is SequenceStore.DescribeDefaults.
//
//go:fix inline
func (s *State) DescribeDefaults(fields []schema.Field) []schema.Field {
	return s.SequenceStore.DescribeDefaults(fields)
}

// CheckRestarts is SequenceStore.CheckRestarts.
//
//go:fix inline
func (s *State) CheckRestarts(seen wire.Restarts) error { return s.SequenceStore.CheckRestarts(seen) }

// HasRestartedSince is SequenceStore.HasRestartedSince.
//
//go:fix inline
func (s *State) HasRestartedSince(earlier *State, t *Snapshot) bool {
	return s.SequenceStore.HasRestartedSince(&earlier.SequenceStore, t.Schema)
}

// Profiles is tablerules.Profiles.
var Profiles = tablerules.Profiles
