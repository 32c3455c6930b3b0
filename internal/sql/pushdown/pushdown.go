package pushdown

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Table is a reference to a version of a table, with what DuckDB's plan of the statement knows about it.
type Table struct {
	Info     wire.TableInfo
	Unused   bool         // the plan does not read it
	Implied  []*expr.Expr // conditions that all needed rows satisfy, also those from enclosing queries
	Partners []*Table     // filtered tables whose join keys would prune its scan
	Pushed   bool         // set if a fragment reads it
}

// Text is a statement, or the query of a view.
type Text struct {
	Original   syntax.Statement
	Edited     syntax.Statement // has the same token indexes, and receives the edits
	Parameters wire.Parameters
	Sources    map[int]Source // by the first token of their name
	Columns    []string       // the names that a view gives to its first columns
	Changed    bool           // set by an edit

	isView bool
	parts  *sql.Parts
	ctes   map[int]int    // see syntax.Statement.CTEs
	uses   map[int]int    // the number of references to each WITH query, by the token of its name
	blocks map[int]*block // by first token
}

// Source is a table or view in a FROM clause.
type Source struct {
	Name  syntax.Table
	Table *Table
	View  *Text
}

// Database is what the planner needs of a DuckDB connection.
type Database interface {
	Function(name string) (aggregate, volatile bool)
	Now() time.Time
}

// Planner pushes down the parts of one statement. It is not safe for concurrent use.
type Planner struct {
	// Scan starts a query on the nodes. The planner ranges over the batches once.
	Scan func(context.Context, *expr.Query) (*arrow.Schema, iter.Seq2[arrow.RecordBatch, error], error)

	// Describe sets Unused, Implied and Partners of the tables. Run calls it before each fragment that they may
	// concern.
	Describe func()

	Database   Database // only for Run
	TimeZone   string
	Now        time.Time // zero: Database.Now
	DryRun     bool      // fragments return no rows, for EXPLAIN
	SchemaOnly bool      // no query returns rows
	MinRows    int64     // Run leaves a SELECT alone whose largest table has fewer rows
	Alone      bool      // there is no DuckDB, so a join runs in the engine even if DuckDB would be faster

	ExactDecimals bool // see expr.Query

	Fragments []*Fragment // the relations that the edited texts read
	Notes     []string    // for EXPLAIN: why DuckDB does a join
	Sides     []string    // for EXPLAIN: the small sides of the last query

	// Refusal is set by Run if a call of a ranking function is in no fragment, so that DuckDB must not run the
	// statement.
	Refusal      error
	rankingError error // of the last fragment with such a call

	texts  []*Text  // see Run
	whole  *block   // see Whole
	nested []nested // its subqueries

	evaluate func(*block) *scalar
	ctx      context.Context // of Run or Whole
	ids      map[string]bool
	weights  map[*expr.Expr]int // see weight
	terms    int                // see scope.repeat
	inputs   int                // see maxInputs
	held     int64              // bytes of the fragments' rows
	streams  bool               // a fragment's rows did not fit, and its scan is still open
}

// Run edits a statement and the views that it reads, which are ordered by dependency. Fragments read their remaining
// rows with ctx.
func (p *Planner) Run(ctx context.Context, statement *Text, views []*Text) {
	p.begin(ctx)
	for _, view := range views {
		view.isView = true
	}
	p.texts = append(slices.Clip(views), statement)
	for _, t := range slices.Backward(p.texts) {
		if !t.dependsOnNames() {
			p.pushBlocks(ctx, t)
		}
	}
}

func (p *Planner) begin(ctx context.Context) {
	p.ctx = ctx
	p.ids = map[string]bool{}
	p.weights = map[*expr.Expr]int{}
	p.evaluate = func(b *block) *scalar { return p.runScalar(ctx, b) }
}

// pushBlocks tries each SELECT before the subqueries and common table expressions that it reads.
func (p *Planner) pushBlocks(ctx context.Context, t *Text) {
	var blocks []*block
	for i, token := range t.Original.Tokens {
		if token.Is("select") {
			blocks = append(blocks, t.blockAt(i))
		}
	}
	slices.SortFunc(blocks, func(a, b *block) int { return cmp.Compare(b.end, a.end) })

	var named []span // items whose text is the name of a column
	for _, b := range blocks {
		erased := !t.Edited.Is(b.start, "select")
		ranks := len(t.rankingsIn(b.span)) > 0
		if b.consumed || erased || (p.streams && !ranks) || ctx.Err() != nil ||
			(slices.ContainsFunc(named, b.within) && !ranks) {
			continue
		}
		p.terms = 0
		p.inputs = 0
		p.push(ctx, b)
		if ranks && !b.consumed && p.Refusal == nil {
			p.Refusal = p.refuseRanking(b)
		}
		for _, item := range b.items {
			if item.alias == "" && !b.outermost {
				named = append(named, item.span)
			}
		}
	}
}

// dependsOnNames reports whether the result may depend on generated column names, which edits change.
func (t *Text) dependsOnNames() bool {
	s := t.Original
	for i := range s.Tokens {
		switch s.Word(i) {
		case "DESCRIBE", "SHOW", "SUMMARIZE", "PIVOT", "UNPIVOT", "PIVOT_LONGER", "PIVOT_WIDER", "NATURAL":
			return true
		}
		if (s.Is(i, "columns") && s.IsSymbol(i+1, "(")) || (s.Is(i, "desc") && i == 0) {
			return true
		}
	}
	return false
}

// Close ends the scans that are still open.
func (p *Planner) Close() {
	for _, f := range p.Fragments {
		f.close()
	}
}

// batches are the rows of a scan. Each batch is valid until the next.
type batches = iter.Seq2[arrow.RecordBatch, error]
