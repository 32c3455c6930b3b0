package planner

import (
	"context"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/infer"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// maxParameterTypeBytes limits the text of a statement's parameter types, because each parameter may repeat a large
// struct.
const maxParameterTypeBytes = 2 << 20

// parameterTypes handles wire.ActionParameterTypes.
func (s *Planner) parameterTypes(
	ctx context.Context, sess session.Session, req wire.Statement,
) (types wire.ParameterTypes, _ error) {
	tree, count, err := s.parseForInference(ctx, req.SQL)
	if err != nil {
		return types, err
	}
	sess = sess.WithOneState(ctx, s.engine.Catalog)
	parameters, err := infer.Parameters(ctx, tree, count, infer.Catalog{
		Columns:  func(table *syntax.TableRef) (*schema.Schema, error) { return s.targetColumns(ctx, sess, table) },
		Describe: func(query string) ([]schema.Field, error) { return s.probeColumns(ctx, sess, query, req.TimeZone) },
	})
	if err != nil {
		return types, err
	}

	fields := make([]arrow.Field, len(parameters))
	left := maxParameterTypeBytes
	for i, p := range parameters {
		fields[i] = arrow.Field{Name: strconv.Itoa(i + 1), Type: arrow.Null, Nullable: true}
		if p.Type != nil {
			fields[i].Type = p.Type
			left -= len(p.Type.String())
		}
		if left < 0 {
			return types, fault.Errorf(fault.LimitExceeded, "the types of the parameters are too large").
				WithHint("send fewer rows in each statement, or append them")
		}
		types.Uses = append(types.Uses, p.Use)
	}
	types.Schema = flight.SerializeSchema(arrow.NewSchema(fields, nil), memory.DefaultAllocator)
	return types, nil
}

// parseForInference returns a statement's tree and number of parameters. Each probe then waits for a turn of its own.
func (s *Planner) parseForInference(ctx context.Context, text string) (_ syntax.Stmt, parameters int, _ error) {
	done, err := s.awaitPlanning(ctx, len(text))
	if err != nil {
		return nil, 0, err
	}
	defer done()
	statement, err := sql.Single(text)
	if err != nil {
		return nil, 0, err
	}
	return statement.Tree(), statement.Parameters(), nil
}

// targetColumns implements infer.Catalog.Columns. Unlike a query, it needs no SELECT privilege.
func (s *Planner) targetColumns(
	ctx context.Context, sess session.Session, table *syntax.TableRef,
) (*schema.Schema, error) {
	name := naming.JoinName(table.Schema(), table.Name())
	list, err := s.findTables(ctx, sess, wire.FindTables{Names: []string{name}})
	if err != nil {
		return nil, unlessInvalid(err)
	}
	info, found, _ := list.Resolve(name) // the statement reports an ambiguous name
	if !found {
		return nil, nil
	}
	return info.Schema.Schema(), nil
}

// probeColumns implements infer.Catalog.Describe.
func (s *Planner) probeColumns(
	ctx context.Context, sess session.Session, query, zone string,
) ([]schema.Field, error) {
	parse := func() (*sql.Statement, error) { return sql.ParseStatement(wire.Statement{SQL: query, TimeZone: zone}) }
	p, err := s.prepare(ctx, sess, len(query), parse, nil)
	if err != nil || p.Change != nil {
		return nil, unlessInvalid(err)
	}
	defer s.planJoins(ctx, sess, &p, nil, true)()
	serialized, err := s.resultSchema(ctx, sess, p)
	if err != nil {
		return nil, unlessInvalid(err)
	}

	columns, err := flight.DeserializeSchema(serialized, memory.DefaultAllocator)
	if err != nil {
		return nil, err
	}
	var fields []schema.Field
	for _, f := range columns.Fields() {
		t, _ := schema.ResultType(f.Type) // nil for a type that no parameter can have
		fields = append(fields, schema.Field{Name: f.Name, Type: t})
	}
	return fields, nil
}

// unlessInvalid returns nil if an error, which may be nil, is the fault of a probe. Other errors must not change what a
// value means, so they end the inference.
func unlessInvalid(err error) error {
	if err == nil {
		return nil
	}
	switch fault.FromError(err).Code {
	case fault.InvalidArgument, fault.Unsupported, fault.TableNotFound, fault.ColumnNotFound, fault.SchemaMismatch,
		fault.BadInput, fault.PermissionDenied:
		return nil
	}
	return err
}
