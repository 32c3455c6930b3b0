package shell

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
)

// describe prints a table's or view's definition or, without a name, lists all tables and views.
func (s *Shell) describe(ctx context.Context, name string) error {
	if name == "" {
		return s.listWhere(ctx, func(wire.TableInfo) bool { return true })
	}

	info, err := s.Client.Table(ctx, plainName(strings.Trim(name, "'")), expr.At{})
	if err != nil {
		return err
	}
	out := s.output(noProgress())
	if err := s.Describe(s.printer(out), info); err != nil {
		return err
	}
	return out.Close()
}

// plainName removes SQL quotes from a table name.
func plainName(name string) string { return strings.ReplaceAll(name, `"`, "") }

func (s *Shell) listTables(ctx context.Context, _ string) error {
	return s.listWhere(ctx, func(t wire.TableInfo) bool { return t.View == nil })
}

func (s *Shell) listViews(ctx context.Context, _ string) error {
	return s.listWhere(ctx, func(t wire.TableInfo) bool { return t.View != nil })
}

// listWhere lists the tables and views for which wanted returns true.
func (s *Shell) listWhere(ctx context.Context, wanted func(wire.TableInfo) bool) error {
	list, err := s.Client.List(ctx)
	if err != nil {
		return err
	}
	all := slices.Concat(list.Tables, list.Views)
	slices.SortFunc(all, func(a, b wire.TableInfo) int { return strings.Compare(a.Name, b.Name) })

	l := newLister([]string{"schema", "name", "kind"}, []string{"rows", "bytes"})
	for _, t := range all {
		if !wanted(t) {
			continue
		}
		in, name := schemaOf(t.Name)
		switch {
		case t.View != nil:
			l.add(in, name, "view", nil, nil)
		case t.Kind == wire.KindMaterializedView:
			l.add(in, name, "materialized view", t.Rows, t.Bytes)
		default:
			l.add(in, name, "table", t.Rows, t.Bytes)
		}
	}
	return s.printList(l)
}

func (s *Shell) listSchemas(ctx context.Context, _ string) error {
	list, err := s.Client.List(ctx)
	if err != nil {
		return err
	}

	l := newLister([]string{"schema"}, []string{"tables", "views", "rows", "bytes"})
	for _, name := range append([]string{wire.DefaultSchema}, list.Schemas...) {
		tables := inSchema(list.Tables, name)
		rows := int64(0)
		bytes := int64(0)
		for _, t := range tables {
			rows += t.Rows
			bytes += t.Bytes
		}
		l.add(name, int64(len(tables)), int64(len(inSchema(list.Views, name))), rows, bytes)
	}
	return s.printList(l)
}

func inSchema(all []wire.TableInfo, schema string) (in []wire.TableInfo) {
	for _, t := range all {
		if got, _ := schemaOf(t.Name); got == schema {
			in = append(in, t)
		}
	}
	return in
}

func schemaOf(table string) (schema, name string) {
	schema, name = wire.SplitName(table)
	return cmp.Or(schema, wire.DefaultSchema), name
}

// lister builds a listing whose string columns precede its integer columns.
type lister struct{ rows *array.RecordBuilder }

func newLister(texts, numbers []string) lister {
	var fields []arrow.Field
	for _, name := range texts {
		fields = append(fields, arrow.Field{Name: name, Type: arrow.BinaryTypes.String, Nullable: true})
	}
	for _, name := range numbers {
		fields = append(fields, arrow.Field{Name: name, Type: arrow.PrimitiveTypes.Int64, Nullable: true})
	}
	return lister{array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema(fields, nil))}
}

// add appends a row to a listing. Each value is a string, an int64, or nil for null.
func (l lister) add(values ...any) {
	for i, v := range values {
		switch v := v.(type) {
		case string:
			l.rows.Field(i).(*array.StringBuilder).Append(v)
		case int64:
			l.rows.Field(i).(*array.Int64Builder).Append(v)
		default:
			l.rows.Field(i).AppendNull()
		}
	}
}

func (s *Shell) printList(l lister) error {
	batch := l.rows.NewRecordBatch()
	defer batch.Release()

	out := s.output(noProgress())
	one := func(yield func(arrow.RecordBatch, error) bool) { yield(batch, nil) }
	if _, err := s.printer(out).Print(batch.Schema(), one, allRows); err != nil {
		return err
	}
	return out.Close()
}
