package purges

import "github.com/tarnlake/tarn/api/wire"

// Match says how a purge finds the rows of a table.
type Match string

// The ways to find rows.
const (
	MatchColumn  Match = "column"  // compare the columns in Target.Fields
	MatchRecords Match = "records" // decode the records of a typed topic
	MatchUploads Match = "uploads" // the files that Iceberg writers have uploaded for the other targets
	MatchParts   Match = "parts"   // the parts of a bucket whose upload is gone
	MatchChunks  Match = "chunks"  // the chunks of a bucket whose object or part is gone
	MatchView    Match = "view"    // all rows: a materialized view, or its state, is computed again
	MatchNone    Match = "none"    // no row may be erased, so the table is only inspected
)

// tablePurgeRule says what a purge does with the tables of one kind.
type tablePurgeRule struct {
	match Match

	// isShared marks the kinds that may have the values of any table, and unsearchable says why such a table cannot be
	// searched unless it is a target.
	isShared     bool
	unsearchable string
}

var tablePurgeRules = map[wire.TableKind]tablePurgeRule{
	wire.KindTable:            {match: MatchColumn},
	wire.KindTemporary:        {match: MatchColumn},
	wire.KindTypedTopic:       {match: MatchColumn},
	wire.KindFeed:             {match: MatchColumn},
	wire.KindBucket:           {match: MatchColumn},
	wire.KindBucketVersions:   {match: MatchColumn},
	wire.KindBucketUploads:    {match: MatchColumn},
	wire.KindBucketParts:      {match: MatchParts},
	wire.KindBucketChunks:     {match: MatchChunks},
	wire.KindTopicLog:         {match: MatchRecords},
	wire.KindTopicRejects:     {match: MatchRecords},
	wire.KindMaterializedView: {match: MatchView},
	wire.KindViewState:        {match: MatchView},
	wire.KindShadow:           {match: MatchNone}, // a purge of its parent drops it
	wire.KindLoadHistory:      {match: MatchNone},
	wire.KindSystem:           {match: MatchNone, isShared: true},
	wire.KindSyncState:        {match: MatchNone, isShared: true},
	wire.KindTopic: {
		match:        MatchColumn,
		isShared:     true,
		unsearchable: "the topic has no format, so it was not searched; purge it by its column key or value",
	},
}

// undeclaredPurgeRule keeps every purge open, so that a forgotten kind never counts as clean.
var undeclaredPurgeRule = tablePurgeRule{
	match:        MatchNone,
	isShared:     true,
	unsearchable: "a purge cannot search tables of this kind",
}

// MatchOf returns how a purge finds the rows in a table of a kind.
func MatchOf(kind wire.TableKind) Match { return purgeRuleOf(kind).match }

func purgeRuleOf(kind wire.TableKind) tablePurgeRule {
	if rule, isDeclared := tablePurgeRules[kind]; isDeclared {
		return rule
	}
	return undeclaredPurgeRule
}
