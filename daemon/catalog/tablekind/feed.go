package tablekind

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/span"
)

// A client may not delete changes, because a feed must not have gaps.
var changeFeed = Traits{
	Kind:     wire.KindFeed,
	allows:   copyRows | Hold,
	internal: Insert | Delete,
	reason:   maintainedByTable,
	hint:     "change {table} instead; ALTER TABLE {table} RESET (changes) drops its change feed",
	Companion: Companion{
		Suffix:          naming.FeedSuffix,
		Rules:           rights.ForFeed,
		ParentPositions: naming.FeedSuffix,
		define:          defineFeed,
	},
	Storage: Storage{
		retainFor:            shortRetention,
		hasDisposableHistory: true,
		LaterRows:            RecomputeLaterRows,
		KeepsSchemas:         true,
	},
	HasOffsets:       true,
	HasManyPositions: true,
	SkipsWriteAudit:  true,
}

// defineFeed defines the feed's own columns. The catalog adds those of the parent, with their field ids.
func defineFeed(c *wire.CreateTable, _ wire.TableOptions) {
	c.Fields = naming.FeedFields()
	c.SortBy = []string{naming.ChangeOffsetColumn, naming.ChangeTypeColumn + " desc"}
}

func checkFeedOption(o wire.TableOptions) error {
	if _, err := span.Parse(o.Changes); err != nil {
		return fault.Errorf(fault.InvalidArgument, "changes: %w", err).
			WithHint("changes = '7 days' is how long the change feed keeps a change")
	}
	p := ParsePolicy(o.StoragePolicy)
	deletesArchived := p != nil && p.Delete != 0 && len(p.Vaults) > 0
	if deletesArchived {
		return fault.Errorf(fault.InvalidArgument,
			"a table with a change feed cannot delete archived rows, because the feed would have to read them").
			WithHint("remove the archive or the delete rule from its storage policy")
	}
	return nil
}
