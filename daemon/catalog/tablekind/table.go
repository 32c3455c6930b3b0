package tablekind

import (
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/naming"
)

// Sets of operations that several kinds allow.
const (
	// copyRows are the operations that present a table's segments elsewhere, without the other tables of its feature.
	copyRows = ReadFiles | Clone | RestoreAs | Undrop

	// administer are the operations on a permanent table that change neither its rows, its columns nor its name.
	administer = AlterOptions | Comment | Drop | Undrop | Hold | Grant

	// ordinary are the operations of an ordinary table.
	ordinary = copyRows | administer | Insert | Delete | Copy | CommitIceberg | MovePosition | Rename | AlterColumns |
		AddFeed | Rollback | NameVersion
)

var ordinaryTable = Traits{
	Kind:    wire.KindTable,
	allows:  ordinary,
	becomes: wire.KindTypedTopic,
	reason:  "it is an ordinary table",
	hint:    "tarn table show {table}",
	Storage: Storage{LaterRows: LoadLaterRows},
}

var temporaryTable = Traits{
	Kind: wire.KindTemporary,
	allows: Insert | Delete | ReadFiles | MovePosition | Rename | AlterColumns | AlterOptions | Comment | Drop |
		Clone | Rollback,
	reason:  "it is a temporary table",
	hint:    "CREATE TABLE … AS SELECT copies the rows to a permanent table",
	Storage: Storage{IsPurgedAtDrop: true, LaterRows: DiscardLaterRows},
}

// Only nodes have the privilege to write to the schema system.
var systemTable = Traits{
	Kind:    wire.KindSystem,
	allows:  Insert | Delete | ReadFiles | Clone | Hold,
	reason:  "it is a system table",
	hint:    "CREATE TABLE … AS SELECT copies the rows",
	Storage: Storage{LaterRows: DiscardLaterRows},
}

var syncState = Traits{
	Kind:             wire.KindSyncState,
	allows:           copyRows | administer | Insert | Delete | MovePosition,
	reason:           "it holds the state of a replication",
	hint:             "tarn sync status",
	Storage:          Storage{LaterRows: LoadLaterRows},
	HasManyPositions: true,
}

// A client may delete rows of a load history, so that COPY loads their objects again.
var loadHistory = Traits{
	Kind:      wire.KindLoadHistory,
	allows:    copyRows | Delete | Hold,
	internal:  Insert,
	reason:    `it is the load history of table "{table}"`,
	hint:      "change {table} instead; to drop the history: tarn position drop {table} '$files'",
	Companion: Companion{Suffix: naming.FilesSuffix, Rules: rights.ForRawRecords, define: defineLoadHistory},
	Storage:   Storage{retainFor: shortRetention},
}

// A shadow table is not in the namespace, and its rewrite creates and drops it.
var shadowTable = Traits{
	Kind:            wire.KindShadow,
	internal:        Insert | Delete,
	reason:          `it belongs to a rewrite of table "{table}"`,
	hint:            "tarn table show {table}",
	Companion:       Companion{Suffix: naming.ShadowSuffix, IsInseparable: true, IgnoresParentHolds: true},
	Storage:         Storage{hasDisposableHistory: true, LaterRows: DiscardLaterRows},
	SkipsWriteAudit: true,
}

func defineLoadHistory(c *wire.CreateTable, _ wire.TableOptions) {
	c.Fields = naming.FileFields()
	c.SortBy = []string{c.Fields[0].Name, c.Fields[1].Name}
	c.Options.PrimaryKey = c.SortBy
}
