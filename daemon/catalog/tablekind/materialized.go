package tablekind

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/naming"
)

// A materialized view is a table with wire.TableOptions.View. Package matview writes its rows and its positions.

var materializedView = Traits{
	Kind:     wire.KindMaterializedView,
	allows:   copyRows | administer | Rename | AlterRefresh | AddFeed,
	internal: Insert | Delete,
	reason:   "it is a materialized view",
	hint: "change its sources, or run CREATE OR REPLACE MATERIALIZED VIEW; a clone is an ordinary table: " +
		"tarn table clone {table} NAME",
	checkOptions: checkViewOptions,
	companions:   []wire.TableKind{wire.KindViewState},
	Storage:      Storage{LaterRows: RecomputeLaterRows},
	IsRefreshed:  true,
}

var viewState = Traits{
	Kind:     wire.KindViewState,
	allows:   copyRows | Hold,
	internal: Insert | Delete,
	reason:   `it is maintained by materialized view "{table}"`,
	hint:     "refresh, change or drop {table} instead",
	Companion: Companion{
		Suffix:   naming.StateSuffix,
		Rules:    viewStateRules,
		define:   defineViewState,
		isNeeded: func(view wire.TableOptions) bool { return view.View.State != nil },
	},
	Storage:         Storage{retainFor: shortRetention, hasDisposableHistory: true, LaterRows: RecomputeLaterRows},
	SkipsWriteAudit: true,
}

// MaxQueryBytes limits the query text of a view or materialized view.
const MaxQueryBytes = 256 << 10

// viewStateRules admits only the owner, because the state has groups that the view omits.
func viewStateRules(view *wire.Rules) *wire.Rules {
	return rights.ForRawRecords(rights.OwnerOnly(view, nil))
}

func defineViewState(c *wire.CreateTable, view wire.TableOptions) {
	c.Fields = view.View.State
	c.SortBy = view.View.StateSortBy
}

// checkViewOptions rejects the options of a materialized view that would change or reject its rows.
func checkViewOptions(o wire.TableOptions) error {
	hasConstraints := len(o.PrimaryKey) > 0 || len(o.Checks) > 0
	isTopic := o.Topic != wire.TopicOptions{}
	switch {
	case hasConstraints || o.SequenceBy != "" || isTopic || o.Bucket != nil:
		return fault.Errorf(fault.Unsupported,
			"a materialized view cannot have constraints or a sequence column, and cannot be a topic or a bucket")
	case RemovesRows(o):
		return fault.Errorf(fault.Unsupported,
			"the storage policy of a materialized view cannot archive or delete rows")
	case o.View.Query == "" || len(o.View.Query) > MaxQueryBytes:
		return fault.Errorf(fault.InvalidArgument, "the view query has %d bytes; want 1 to %d",
			len(o.View.Query), MaxQueryBytes)
	}
	return nil
}

// CheckReplacedBy rejects the replacement of a table by a materialized view, and the reverse.
func (k *Traits) CheckReplacedBy(c wire.CreateTable) error {
	switch next := Of(Requested(c.Name, c.Options)); {
	case k.IsRefreshed == next.IsRefreshed:
		return nil
	case k.IsRefreshed:
		return k.refusal(c.Name, "CREATE OR REPLACE TABLE")
	}
	return NotMaterializedError(c.Name)
}

// NotMaterializedError returns the error for a table or view in the place of a materialized view.
func NotMaterializedError(name string) error {
	return fault.Errorf(fault.InvalidArgument, "%q is not a materialized view", name).WithState(fault.WrongObjectType).
		WithHint("SELECT * FROM system.materialized_views")
}
