// Package tablekind declares the kinds of tables.
package tablekind

import "github.com/tarnlake/tarn/api/wire"

// Traits is the declaration of a table kind. It is immutable.
type Traits struct {
	Kind   wire.TableKind
	Suffix string // a companion has the name of its parent with this suffix; "": the kind is not a companion
}

var declared = []*Traits{
	{wire.KindTopicLog, wire.LogSuffix},
	{wire.KindTopicRejects, wire.RejectsSuffix},
	{wire.KindFeed, wire.FeedSuffix},
	{wire.KindLoadHistory, wire.FilesSuffix},
	{wire.KindViewState, wire.StateSuffix},
	{wire.KindBucketVersions, wire.VersionsSuffix},
	{wire.KindBucketUploads, wire.UploadsSuffix},
	{wire.KindBucketParts, wire.PartsSuffix},
	{wire.KindBucketChunks, wire.ChunksSuffix},
}

// Of returns the declaration of a kind.
func Of(kind wire.TableKind) *Traits {
	for _, k := range declared {
		if k.Kind == kind {
			return k
		}
	}
	return &Traits{Kind: kind}
}

// IsCompanion reports whether the tables of this kind have a parent.
func (k *Traits) IsCompanion() bool { return k.Suffix != "" }

// Requested returns the kind that a definition asks for.
func Requested(name string, o wire.TableOptions) wire.TableKind {
	_, suffix := wire.SplitCompanion(name)
	for _, k := range declared {
		if k.Suffix == suffix {
			return k.Kind
		}
	}
	switch {
	case o.View != nil:
		return wire.KindMaterializedView
	case o.Bucket != nil:
		return wire.KindBucket
	case o.Topic.Format == wire.TopicRaw:
		return wire.KindTopic
	case o.Topic.Format != "":
		return wire.KindTypedTopic
	case wire.IsTemporary(name):
		return wire.KindTemporary
	case wire.IsSystemTable(name):
		return wire.KindSystem
	case wire.IsSyncState(name):
		return wire.KindSyncState
	}
	return wire.KindTable
}
