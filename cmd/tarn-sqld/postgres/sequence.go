package postgres

import (
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"slices"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/dialect"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// relationName resolves a text such as Shop."Orders" by the search path.
func (s *session) relationName(text string) (string, error) {
	x, _ := syntax.ParseExpr(text)
	name, isName := x.(*syntax.ColumnRef)
	if !isName {
		return text, nil // a keyword, or the name of nothing
	}
	table := &syntax.TableRef{Role: syntax.Source}
	for _, part := range dialect.TrimQualifiers(name.Path, s.settings.database) {
		table.Path = append(table.Path, syntax.QuotedIdent(part.Folded()))
	}
	if len(name.Path) > 1 && len(table.Path) == 1 { // in public
		return table.Name(), nil
	}
	err := s.resolve(syntax.NewQuery(syntax.SelectAll(table)))
	return naming.JoinName(table.Schema(), table.Name()), err
}

// findSequence returns the sequence that the argument of a function such as nextval names.
func (s *session) findSequence(ctx context.Context, text string) (wire.SequenceInfo, error) {
	name, err := s.relationName(text)
	if err != nil {
		return wire.SequenceInfo{}, err
	}
	found, err := s.node.Find(ctx, name)
	if err != nil {
		return wire.SequenceInfo{}, err
	}
	if len(found.Sequences) == 0 {
		return wire.SequenceInfo{}, fault.Errorf(fault.TableNotFound, "sequence %q does not exist", text).
			WithHint("SELECT * FROM pg_sequences")
	}
	return found.Sequences[0], nil
}

// nextval is an effect.
func (s *session) nextval(ctx context.Context, arguments []any, times int, results array.Builder) error {
	if err := s.checkWrite("nextval()"); err != nil {
		return err
	}
	q, err := s.findSequence(ctx, arguments[0].(string))
	if err != nil {
		return err
	}
	values, err := s.nextValues(ctx, wire.NextValues{Sequence: q.ID, Count: times})
	if err != nil {
		return err
	}
	results.(*array.Int64Builder).AppendValues(values, nil)
	return nil
}

// setval is an effect.
func (s *session) setval(ctx context.Context, arguments []any, times int, results array.Builder) error {
	if err := s.checkWrite("setval()"); err != nil {
		return err
	}
	q, err := s.findSequence(ctx, arguments[0].(string))
	if err != nil {
		return err
	}
	to := wire.SequenceCounter{Last: arguments[1].(int64), IsCalled: arguments[2].(bool)}
	if err := rpc.Do(ctx, s.node, wire.ActionSetValue, wire.SetValue{
		Sequence:        q.ID,
		SequenceCounter: to,
	}); err != nil {
		return err
	}

	if latest := s.taken.Latest; to.IsCalled {
		s.taken.Add(q.ID, to.Last)
		s.taken.Latest = latest // only nextval chooses the sequence of lastval
	}
	results.(*array.Int64Builder).AppendValues(slices.Repeat([]int64{to.Last}, times), nil)
	return nil
}

// noteTaken records the values that a write has taken from sequences, given the schema of its result.
func (s *session) noteTaken(result *arrow.Schema) {
	var taken transport.TakenValues
	if text, ok := result.Metadata().
		GetValue(transport.TakenValuesKey); !ok ||
		json.Unmarshal([]byte(text), &taken) != nil {
		return
	}
	for id, value := range taken.Current {
		s.taken.Add(id, value)
	}
	s.taken.Latest = taken.Latest
}

// load loads rows into a table. The port fills in the omitted serial columns itself, so that currval knows their
// values.
func (s *session) load(
	ctx context.Context, table wire.TableInfo, batches iter.Seq2[arrow.RecordBatch, error],
) (wire.Receipt, error) {
	ctx = new(transport.RestartLog).In(ctx)
	next := convert.Sequences(func(id string, count int) ([]int64, error) {
		return s.nextValues(ctx, wire.NextValues{Table: table.Name, Sequence: id, Count: count})
	})
	return s.node.Load(ctx, table.Name, "", func(yield func(arrow.RecordBatch, error) bool) {
		for batch, err := range batches {
			if err == nil {
				batch, err = next.Fill(
					memory.DefaultAllocator, batch, convert.OmittedSerials(table.Schema.Fields, batch),
				)
			}
			if !yield(batch, err) {
				return
			}
		}
	})
}

func (s *session) nextValues(ctx context.Context, req wire.NextValues) ([]int64, error) {
	values, err := s.node.NextValues(ctx, req)
	if len(values) > 0 {
		s.taken.Add(req.Sequence, values[len(values)-1])
	}
	return values, err
}

// sequenceBinder applies the session's state to the calls of sequence functions in one statement.
type sequenceBinder struct {
	*session
	ctx        context.Context
	tree       syntax.Stmt
	parameters wire.Parameters
	found      map[string]wire.SequenceInfo // by the text of an argument
}

// bindSequences replaces currval and lastval by their values in a translated statement. In a write, it also gives each
// nextval the full name of its sequence. It changes the tree in place.
func (s *session) bindSequences(
	ctx context.Context, tree syntax.Stmt, parameters wire.Parameters,
) (_ syntax.Stmt, err error) {
	b := sequenceBinder{s, ctx, tree, parameters, map[string]wire.SequenceInfo{}}
	tree = syntax.Rewrite(tree, func(n syntax.Node) syntax.Node {
		if call, isCall := n.(*syntax.Call); isCall && err == nil {
			n, err = b.bind(call)
		}
		return n
	})
	return tree, err
}

func (b sequenceBinder) bind(call *syntax.Call) (syntax.Node, error) {
	function := call.Name.Last().Folded()
	isEvaluatedNow := !rewrite.Is[*syntax.Utility](b.tree)
	isWrite := !rewrite.Is[*syntax.Query](b.tree)
	switch {
	case function == "lastval" && len(call.Args) == 0 && isEvaluatedNow:
		return b.currentValue(call, b.taken.Latest)
	case len(call.Args) != 1:
	case function == "currval" && isEvaluatedNow:
		q, err := b.sequenceOf(call.Args[0])
		if err != nil {
			return call, err
		}
		return b.currentValue(call, q.ID)
	case function == "nextval" && isWrite:
		q, err := b.sequenceOf(call.Args[0])
		return syntax.NewCall("nextval", syntax.NewString(naming.SQLName(q.Name))), err
	}
	return call, nil
}

// constantName returns the value of a string or a parameter.
func (b sequenceBinder) constantName(x syntax.Expr) (string, error) {
	x = sql.NameArgument(x)
	if text, isString := syntax.StringValue(x); isString {
		return text, nil
	}
	if p, isParameter := x.(*syntax.Param); isParameter && p.Index <= len(b.parameters) {
		return b.parameters[p.Index-1].ValueStr(0), nil
	}
	return "", errorf(featureNotSupported, "the name of a sequence must be a constant here").
		WithHint("write 'name', or pg_get_serial_sequence('table', 'column')")
}

func (b sequenceBinder) sequenceOf(x syntax.Expr) (q wire.SequenceInfo, _ error) {
	if known, ok := b.found[syntax.Canonical(x)]; ok {
		return known, nil
	}
	name, err := b.constantName(x)
	call, isCall := sql.NameArgument(x).(*syntax.Call)
	if isCall && call.Name.Last().Is("pg_get_serial_sequence") && len(call.Args) == 2 {
		name, err = b.serialSequence(call.Args[0], call.Args[1])
	}
	if err != nil {
		return q, err
	}
	q, err = b.findSequence(b.ctx, name)
	b.found[syntax.Canonical(x)] = q
	return q, err
}

// serialSequence evaluates pg_get_serial_sequence.
func (b sequenceBinder) serialSequence(tableName, columnName syntax.Expr) (string, error) {
	table, err := b.constantName(tableName)
	if err != nil {
		return "", err
	}
	column, err := b.constantName(columnName)
	if err != nil {
		return "", err
	}
	table, err = b.relationName(table)
	if err != nil {
		return "", err
	}
	info, err := b.node.Resolve(b.ctx, table)
	if err != nil {
		return "", err
	}

	for _, f := range info.Schema.Fields {
		if d, _ := sql.ParseDefault(f.Default.SQL); f.Name == column && d.Sequence != "" {
			in, name := wire.SplitName(d.Sequence)
			return syntax.QuoteName(cmp.Or(in, wire.Public)) + "." + syntax.QuoteName(name), nil
		}
	}
	return "", fault.Errorf(fault.ColumnNotFound, "table %q has no serial or identity column %q", table, column)
}

// currentValue returns the value of currval or lastval for the sequence with an id.
func (b sequenceBinder) currentValue(call *syntax.Call, id string) (syntax.Node, error) {
	function := call.Name.Last().Folded()
	changed, err := b.changedSequences()
	if err != nil {
		return call, err
	}
	if slices.Contains(changed, id) || (function == "lastval" && len(changed) > 0) {
		return call, errorf(featureNotSupported, "%s is not supported in a statement that may change its result",
			function).WithHint("get the value first, with RETURNING or SELECT nextval(…)")
	}
	value, isDefined := b.taken.Current[id]
	if !isDefined {
		return call, errorf(string(fault.NotInPrerequisiteState), "%s is not yet defined in this session", function).
			WithHint("call nextval, or insert a row that uses the sequence")
	}
	return syntax.NewCast(syntax.NewString(strconv.FormatInt(value, 10)), syntax.NewType("bigint")), nil
}

// changedSequences returns the ids of the sequences that the statement may advance or set.
func (b sequenceBinder) changedSequences() (ids []string, _ error) {
	for call := range syntax.All[*syntax.Call](b.tree) {
		if name := call.Name.Last().Folded(); (name == "nextval" || name == "setval") && len(call.Args) > 0 {
			q, err := b.sequenceOf(call.Args[0])
			if err != nil {
				return nil, err
			}
			ids = append(ids, q.ID)
		}
	}

	usesDefaults := rewrite.Is[*syntax.Insert](b.tree) || rewrite.Is[*syntax.Merge](b.tree) ||
		syntax.Has[*syntax.Default](b.tree)
	for _, t := range syntax.Tables(b.tree) {
		if !usesDefaults || t.Role != syntax.Target {
			continue
		}
		info, err := b.node.Resolve(b.ctx, naming.JoinName(t.Schema(), t.Name()))
		if err != nil {
			return nil, err
		}
		for _, f := range info.Schema.Fields {
			if f.HasSequence() {
				ids = append(ids, f.Default.Sequence)
			}
		}
	}
	return ids, nil
}

// readSequences lets a query read a sequence like a table, as pg_dump does. To spare other queries the lookup, it must
// name one of the columns. The tree is changed in place.
func (s *session) readSequences(tree syntax.Stmt) error {
	isCounter := func(c *syntax.ColumnRef) bool {
		return c.Path.Last().Is("last_value") || c.Path.Last().Is("is_called")
	}
	if !rewrite.Is[*syntax.Query](tree) ||
		!slices.ContainsFunc(slices.Collect(syntax.All[*syntax.ColumnRef](tree)), isCounter) {
		return nil
	}
	ctx, err := s.within(s.ctx)
	if err != nil {
		return err
	}

	counters := map[syntax.Node]syntax.Node{}
	for _, t := range syntax.Tables(tree) {
		found, err := s.node.Find(ctx, naming.JoinName(t.Schema(), t.Name()))
		if err != nil {
			return err
		}
		if len(found.Sequences) == 0 || len(found.Tables)+len(found.Views) > 0 {
			continue
		}
		q := found.Sequences[0]
		if q.Counter == nil {
			return fault.Errorf(fault.PermissionDenied, "permission denied for sequence %q", q.Name).
				WithHint("the owner can run: GRANT SELECT ON SEQUENCE %s TO …", naming.SQLName(q.Name))
		}
		alias := t.Alias
		alias.Name = cmp.Or(alias.Name, t.Name())
		counters[t] = &syntax.TableFunction{Call: syntax.NewCall("tarn_counter", syntax.NewString(q.ID)), Alias: alias}
	}
	syntax.Rewrite(tree, func(n syntax.Node) syntax.Node { return cmp.Or(counters[n], n) })
	return nil
}
