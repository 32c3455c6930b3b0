package structs

import (
	"context"
	"strings"

	"github.com/ClickHouse/clickhouse-go/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/jackc/pgx/v5"
	"github.com/tarnlake/tarn/bench/result"
	"github.com/tarnlake/tarn/client"
)

// batchRows is the size of an Appender's batches.
const batchRows = 1 << 16

const selectAll = "SELECT * FROM t"

// driver is one way to fill and read the table t.
type driver[T any] struct {
	engine     string
	definition string // of the table
	exec       func(ctx context.Context, sql string) error
	append     func(ctx context.Context, count int) error
	read       func(ctx context.Context, consume func(T)) error
}

func tarnDriver[T any](c *client.Client, s *shape[T]) driver[T] {
	d := driver[T]{engine: result.Tarn, definition: s.sqlColumns}
	d.exec = func(ctx context.Context, sql string) error {
		_, err := c.Exec(ctx, sql)
		return err
	}
	d.append = func(ctx context.Context, count int) error {
		appender, err := client.NewAppender[T](ctx, c, "t")
		if err != nil {
			return err
		}
		for i := range count {
			if err := appender.Append(*s.row(i)); err != nil {
				return err
			}
		}
		return appender.Flush()
	}
	d.read = func(ctx context.Context, consume func(T)) error {
		for row, err := range client.Select[T](ctx, c, selectAll) {
			if err != nil {
				return err
			}
			consume(row)
		}
		return nil
	}
	return d
}

func loopDriver[T any](c *client.Client, s *shape[T]) driver[T] {
	d := tarnDriver(c, s)
	d.engine = "arrow loop"
	d.append = func(ctx context.Context, count int) error {
		b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema(s.fields, nil))
		for first := 0; first < count; first += batchRows {
			end := min(first+batchRows, count)
			b.Resize(end - first)
			s.build(b, first, end)
			if _, err := c.Append(ctx, "t", b.NewRecordBatch()); err != nil {
				return err
			}
		}
		return nil
	}
	d.read = func(ctx context.Context, consume func(T)) error {
		rows, err := c.Query(ctx, selectAll)
		if err != nil {
			return err
		}
		for batch, err := range rows.Batches() {
			if err != nil {
				return err
			}
			s.unpack(batch, consume)
		}
		return nil
	}
	return d
}

func pgxDriver[T any](c *pgx.Conn, s *shape[T]) driver[T] {
	d := driver[T]{engine: "postgresql", definition: s.sqlColumns}
	d.exec = func(ctx context.Context, sql string) error {
		if _, err := c.Exec(ctx, sql); err != nil {
			return err
		}
		return c.DeallocateAll(ctx) // the prepared statements belong to the previous table
	}
	d.append = func(ctx context.Context, count int) error {
		columns := s.columns()
		values := make([]any, len(columns))
		_, err := c.CopyFrom(ctx, pgx.Identifier{"t"}, columns, pgx.CopyFromSlice(count, func(i int) ([]any, error) {
			s.values(s.row(i), values)
			return values, nil
		}))
		return err
	}
	d.read = func(ctx context.Context, consume func(T)) error {
		rows, err := c.Query(ctx, selectAll)
		if err != nil {
			return err
		}
		defer rows.Close()
		for rows.Next() {
			row, err := pgx.RowToStructByName[T](rows)
			if err != nil {
				return err
			}
			consume(row)
		}
		return rows.Err()
	}
	return d
}

func clickHouseDriver[T any](c clickhouse.Conn, s *shape[T]) driver[T] {
	d := driver[T]{engine: "clickhouse", definition: s.clickHouseColumns + " ENGINE = MergeTree ORDER BY tuple()"}
	d.exec = func(ctx context.Context, sql string) error { return c.Exec(ctx, sql) }
	d.append = func(ctx context.Context, count int) error {
		for first := 0; first < count; first += batchRows {
			if err := sendToClickHouse(ctx, c, s, first, min(first+batchRows, count)); err != nil {
				return err
			}
		}
		return nil
	}
	d.read = func(ctx context.Context, consume func(T)) error {
		rows, err := c.Query(ctx, selectAll)
		if err != nil {
			return err
		}
		defer rows.Close()
		var row, zero T
		for rows.Next() {
			row = zero
			if err := rows.ScanStruct(&row); err != nil {
				return err
			}
			consume(row)
		}
		return rows.Err()
	}
	return d
}

func sendToClickHouse[T any](ctx context.Context, c clickhouse.Conn, s *shape[T], first, end int) error {
	// Without the list of columns, ClickHouse 18 stores nothing, and reports no error.
	batch, err := c.PrepareBatch(ctx, "INSERT INTO t ("+strings.Join(s.columns(), ", ")+")")
	if err != nil {
		return err
	}
	defer batch.Close()
	for i := first; i < end; i++ {
		if err := batch.AppendStruct(s.row(i)); err != nil {
			return err
		}
	}
	return batch.Send()
}
