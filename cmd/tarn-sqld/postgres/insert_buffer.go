package postgres

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/budget"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/dialect"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// insertBuffer has the rows of an insertRun that the node has not received yet. It sends them as COPY does.
type insertBuffer struct {
	session *session
	table   wire.TableInfo
	columns schema.Schema // those of the statements, and then those whose defaults the port computes
	width   int           // of the statements
	keys    *knownKeys    // nil: no key can be a duplicate
	memory  budget.Rows

	pending  [][]arrow.Array // for each statement
	bytes    int64
	flushed  time.Time
	accepted int // rows, including those that were sent
}

// maxBufferBytes is the size at which a buffer is sent, and the most that one statement can add.
const maxBufferBytes = 4 << 20

// newInsertBuffer returns a buffer without memory, or nil if only the node can check the rows. An INSERT with the same
// target has succeeded.
func newInsertBuffer(s *session, table wire.TableInfo, insert plainInsert) *insertBuffer {
	isOrdinary := table.Kind == wire.KindTable || table.Kind == wire.KindTemporary
	isEnforced := func(k wire.ForeignKey) bool { return k.EnforcedSince != 0 }
	hasRules := table.Restricted || len(table.Options.Checks) > 0 || table.Options.SequenceBy != "" ||
		table.Options.UniqueKeys() != nil || slices.ContainsFunc(table.Options.ForeignKeys, isEnforced)
	if !isOrdinary || hasRules || insert.ByName || insert.Overriding != "" || len(insert.rows[0].Values) == 0 {
		return nil
	}

	b := &insertBuffer{session: s, table: table, width: len(insert.rows[0].Values), flushed: time.Now()}
	all := table.Schema.Schema()
	for i := range b.width {
		place := i
		if len(insert.Columns) > 0 {
			place = all.Index(insert.Columns[i].Name)
		}
		if place < 0 || all.Fields[place].Default.Identity == schema.GeneratedAlways {
			return nil
		}
		b.columns.Fields = append(b.columns.Fields, all.Fields[place])
	}
	for _, f := range all.Fields {
		isKey := slices.Contains(table.Options.PrimaryKey, f.Name)
		if b.columns.Index(f.Name) < 0 && (defaultsToClock(f) || (isKey && !f.HasSequence())) {
			b.columns.Fields = append(b.columns.Fields, f)
		}
	}
	return b
}

// defaultsToClock reports whether a column's default is the time of the statement.
func defaultsToClock(f schema.Field) bool {
	return f.HasDefault() && f.Default.Value == "" && f.Default.SQL != schema.DefaultUUID && !f.HasSequence()
}

// open reports whether the user may load rows, and the port can tell new keys from old ones.
func (b *insertBuffer) open(ctx context.Context, run *insertRun) bool {
	noRows := array.NewRecordBuilder(memory.DefaultAllocator, b.columns.Arrow()).NewRecordBatch()
	if b.load(ctx, noRows) != nil {
		return false
	}
	if len(b.table.Options.PrimaryKey) == 0 {
		return true
	}

	if b.session.isolation() == rpc.Serializable { // reading the keys would conflict with every other writer
		return false
	}

	keys := newKnownKeys(b.table, &b.columns)
	if keys.readMaxima(ctx, b.session.node) != nil {
		return false
	}
	if keys.isGenerated() {
		before := run.maxima
		run.maxima = keys.maxima
		return keys.sequenceHasPassed(before) && !keys.sequenceMayCycle(ctx, b.session.node)
	}

	b.keys = keys
	isWorthReading := b.table.Rows <= min(int64(run.statements)*keysPerStatement, maxKnownKeys/2)
	if !isWorthReading || b.memory.Hold(b.table.Rows*knownKeyBytes) != nil {
		return true
	}
	return keys.readAll(ctx, b.session.node) == nil
}

// add buffers the rows of a statement, and reports whether all are valid. If not, only flush may be called.
func (b *insertBuffer) add(ctx context.Context, insert plainInsert) bool {
	rows := len(insert.rows)
	// the rows of this statement before and after concatenation, and the buffer with its copy for flush
	needed := 2*maxBufferBytes + 2*b.bytes + int64(b.keys.count()+rows)*knownKeyBytes
	if int64(rows)*schema.OmittedBytes(b.columns.Fields) > maxBufferBytes || b.memory.Hold(needed) != nil {
		return false
	}
	values, ok := b.translate(ctx, insert)
	if !ok {
		return false
	}

	s := b.session
	now := time.Now().Truncate(time.Microsecond).In(s.settings.zone())
	e := columnEvaluator{Evaluator: sql.Evaluator{
		Parameters: insert.parameters,
		Rules:      s.settings.inputRules(),
		Now:        now,
	}}
	columns := make([]arrow.Array, len(b.columns.Fields))
	for i, f := range b.columns.Fields {
		switch {
		case i < b.width:
			columns[i] = e.column(f, values[i])
		case s.tx.part == 0 || !defaultsToClock(f): // only the node knows the time of the first part
			columns[i], _ = convert.Defaults(memory.DefaultAllocator, f, rows, now)
		}
		if columns[i] == nil {
			return false
		}
	}
	if b.keys != nil && !b.keys.addNew(columns) {
		return false
	}

	b.pending = append(b.pending, columns)
	for _, column := range columns {
		b.bytes += parameterBytes + schema.Bytes(column)
	}
	b.accepted += rows
	return true
}

// translate returns the values of a statement in Tarn's dialect, by column. ok is false if one cannot be a constant.
func (b *insertBuffer) translate(ctx context.Context, insert plainInsert) (columns [][]syntax.Expr, ok bool) {
	columns = make([][]syntax.Expr, b.width)
	for i := range columns {
		columns[i] = make([]syntax.Expr, len(insert.rows))
	}

	var foreign syntax.Row
	var places []*syntax.Expr // of these values
	for r, row := range insert.rows {
		if len(row.Values) != b.width {
			return nil, false
		}
		for i, x := range row.Values {
			columns[i][r] = x
			if needsNoTranslation(x, b.columns.Fields[i].Type) {
				continue
			}
			if !b.mayBeConstant(x) {
				return nil, false
			}
			foreign.Values = append(foreign.Values, x)
			places = append(places, &columns[i][r])
		}
	}
	if len(places) == 0 {
		return columns, true
	}

	query := syntax.NewQuery(&syntax.Values{Rows: []*syntax.Row{&foreign}})
	translated, err := b.session.translate(ctx, query, insert.parameters)
	if err != nil {
		return nil, false
	}
	rows := slices.Collect(syntax.All[*syntax.Row](translated))
	if len(rows) == 0 {
		return nil, false
	}
	for i, place := range places {
		*place = rows[0].Values[i]
	}
	return columns, true
}

// needsNoTranslation reports whether an assignment by the session's rules gives a value PostgreSQL's meaning.
func needsNoTranslation(x syntax.Expr, column arrow.DataType) bool {
	switch x := x.(type) {
	case *syntax.Cast:
		to := plainType(x.Type)
		return to != nil && arrow.TypeEqual(to, column) && needsNoTranslation(x.X, column)
	case *syntax.Unary:
		return needsNoTranslation(x.X, column)
	case *syntax.Param:
		return x.Index > 0
	case *syntax.Literal:
		if x.Kind == syntax.NumberLiteral {
			return !strings.ContainsAny(x.Value, "eE")
		}
		if x.Kind == syntax.StringLiteral {
			return !dialect.IsPaddedNational(x)
		}
		return x.Kind == syntax.NullLiteral || x.Kind == syntax.BoolLiteral
	}
	return false
}

func (b *insertBuffer) mayBeConstant(x syntax.Expr) bool {
	x = syntax.Unparen(x)
	readsClock := !rewrite.Is[*syntax.Cast](x) && !rewrite.Is[*syntax.Unary](x) && !rewrite.Is[*syntax.Literal](x)
	_, isConstant := sql.ConstantOf(x, time.Time{})
	return isConstant && (!readsClock || b.session.tx.part == 0)
}

// flush sends the pending rows. It can fail only as a commit can, for example on a full disk or after a revocation.
func (b *insertBuffer) flush(ctx context.Context) error {
	pending := b.pending
	b.pending = nil
	b.bytes = 0
	b.flushed = time.Now()
	if len(pending) == 0 {
		return nil
	}

	columns, err := schema.ConcatenateColumns(pending)
	if err != nil {
		return err
	}
	return b.load(ctx, array.NewRecordBatch(b.columns.Arrow(), columns, int64(columns[0].Len())))
}

func (b *insertBuffer) load(ctx context.Context, rows arrow.RecordBatch) error {
	_, err := b.session.load(ctx, b.table, func(yield func(arrow.RecordBatch, error) bool) {
		yield(rows, nil)
	})
	return err
}

// columnEvaluator assigns the constants of one statement to their columns, as the node would.
type columnEvaluator struct {
	sql.Evaluator
	bytes int64 // of the values so far
}

// column returns the stored values, or nil if they are too large, or the node might reject one.
func (e *columnEvaluator) column(f schema.Field, values []syntax.Expr) arrow.Array {
	var groups [][]arrow.Array
	for len(values) > 0 {
		group := e.nextGroup(f, values)
		if group == nil {
			return nil
		}
		stored, err := e.Rules.Array(memory.DefaultAllocator, group, f.Type)
		if err != nil {
			return nil
		}
		stored, err = convert.Fit(memory.DefaultAllocator, stored, f.Declared)
		if err != nil {
			return nil
		}
		e.bytes += schema.Bytes(stored)
		if e.bytes > maxBufferBytes {
			return nil
		}
		groups = append(groups, []arrow.Array{stored})
		values = values[stored.Len():]
	}

	joined, err := schema.ConcatenateColumns(groups)
	if err != nil || !isStorable(f, joined[0]) {
		return nil
	}
	return joined[0]
}

// nextGroup returns the leading values that the column reads as text, or else the first value in its own type, or nil.
func (e *columnEvaluator) nextGroup(f schema.Field, values []syntax.Expr) arrow.Array {
	texts := array.NewStringBuilder(memory.DefaultAllocator)
	for _, x := range values {
		c := e.Constant(x)
		if c == nil {
			return nil
		}
		if text, isText := c.Text(f.Type); isText {
			texts.Append(text)
			continue
		}
		if texts.Len() > 0 {
			break
		}

		value, err := e.Value(c, f.Type)
		if err != nil {
			return nil
		}
		if value.NullN() == 0 {
			return value
		}
		texts.AppendNull()
	}
	return texts.NewArray()
}

// isStorable reports whether the values pass the checks of a load.
func isStorable(f schema.Field, values arrow.Array) bool {
	return (f.Nullable || values.NullN() == 0) && schema.Validate(values) == nil &&
		schema.CheckValues(values) == nil && schema.CheckVectors(values, f.Type) == nil
}
