package planner

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/tasks"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
)

// show answers SHOW CREATE, DESCRIBE HISTORY or DESCRIBE from the catalog.
func (s *Planner) show(ctx context.Context, show *sql.Show) (arrow.RecordBatch, error) {
	if t, err := s.services.System.Empty(show.Name); err == nil && show.Kind == sql.ShowColumns {
		return showColumns(TableInfo(t)), nil
	}
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	if show.Kind == sql.ShowTasks {
		return showTasks(ctx, view, show.Name)
	}
	if v, ok := access.View(ctx, view, show.Name); ok && show.Kind == sql.ShowCreate {
		return showCreate(viewInfo(ctx, view, v)), nil
	}
	need := access.Describe
	if show.Kind == sql.ShowHistory {
		need = access.Read
	}
	t, err := access.Resolve(ctx, view, show.Name, expr.At{}, need)
	if err != nil {
		return nil, err
	}

	switch show.Kind {
	case sql.ShowCreate:
		return showCreate(withDeclarations(view, TableInfo(t))), nil
	case sql.ShowColumns:
		return showColumns(withDeclarations(view, TableInfo(t))), nil
	}
	h, err := historyOf(view, t)
	slices.Reverse(h.Commits)
	return showHistory(h.Commits[:min(int64(len(h.Commits)), show.Limit)]), err
}

func showCreate(info wire.TableInfo) arrow.RecordBatch {
	return resultOf(textColumn("sql", []wire.TableInfo{info}, sql.FormatCreate))
}

// showColumns returns the columns of DuckDB's DESCRIBE. The column extra has the comment.
func showColumns(info wire.TableInfo) arrow.RecordBatch {
	type row = schema.Field
	fields := info.Schema.Fields
	return resultOf(
		textColumn("column_name", fields, func(f row) string { return f.Name }),
		textColumn("column_type", fields, func(f row) string { return schema.TypeText(f.Type) }),
		textColumn("null", fields, func(f row) string { return map[bool]string{true: "YES", false: "NO"}[f.Nullable] }),
		textColumn("key", fields, func(f row) string {
			return map[bool]string{true: "PRI"}[slices.Contains(info.Options.PrimaryKey, f.Name)]
		}),
		textColumn("default", fields, func(f row) string { return f.Default.SQL }),
		textColumn("extra", fields, func(f row) string { return f.Doc }),
	)
}

func showHistory(commits []wire.Commit) arrow.RecordBatch {
	type row = wire.Commit
	times := array.NewTimestampBuilder(memory.DefaultAllocator, &arrow.TimestampType{
		Unit:     arrow.Microsecond,
		TimeZone: "UTC",
	})
	for _, c := range commits {
		times.Append(arrow.Timestamp((c.Time.UnixNano() + 999) / 1000)) // rounded up, so that AS OF finds the version
	}
	return resultOf(
		numberColumn("version", commits, func(c row) int64 { return c.Version }),
		resultColumn{"time", times.NewArray()},
		textColumn("operation", commits, func(c row) string { return c.Operation }),
		numberColumn("rows", commits, func(c row) int64 { return c.Rows }),
		numberColumn("deleted", commits, func(c row) int64 { return c.Deleted }),
		numberColumn("total_rows", commits, func(c row) int64 { return c.TotalRows }),
		textColumn("detail", commits, func(c row) string { return c.Detail }),
		textColumn("by", commits, func(c row) string { return c.By }),
	)
}

type resultColumn struct {
	name   string
	values arrow.Array
}

// textColumn returns a column in which "" is null.
func textColumn[T any](name string, rows []T, text func(T) string) resultColumn {
	b := array.NewStringBuilder(memory.DefaultAllocator)
	for _, row := range rows {
		value := text(row)
		b.AppendValues([]string{value}, []bool{value != ""})
	}
	return resultColumn{name, b.NewArray()}
}

func numberColumn[T any](name string, rows []T, number func(T) int64) resultColumn {
	b := array.NewInt64Builder(memory.DefaultAllocator)
	for _, row := range rows {
		b.Append(number(row))
	}
	return resultColumn{name, b.NewArray()}
}

func resultOf(columns ...resultColumn) arrow.RecordBatch {
	var fields []arrow.Field
	var values []arrow.Array
	for _, c := range columns {
		fields = append(fields, arrow.Field{Name: c.name, Type: c.values.DataType(), Nullable: true})
		values = append(values, c.values)
	}
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), values, int64(values[0].Len()))
}

// OwnTasks returns the tasks that the caller owns. Statements and errors may contain values, so other users see
// nothing.
func OwnTasks(ctx context.Context, state *catalog.State) []*tasks.Task {
	who := access.Caller(ctx, state)
	return slices.DeleteFunc(slices.Clone(state.Tasks), func(t *tasks.Task) bool { return !who.Owns(t.Rules()) })
}

// showTasks answers SHOW CREATE TASK, or SHOW CREATE ALL TASKS if name is "".
func showTasks(ctx context.Context, state *catalog.State, name string) (arrow.RecordBatch, error) {
	own := slices.DeleteFunc(OwnTasks(ctx, state), func(t *tasks.Task) bool { return name != "" && t.Name != name })
	if name != "" && len(own) == 0 {
		return nil, tasks.NoTaskError(name)
	}
	definition := func(t *tasks.Task) string { return sql.FormatTask(t.Task, t.Owner, t.IsSuspended) }
	return resultOf(textColumn("sql", tasks.Tasks(own).InDependencyOrder(), definition)), nil
}
