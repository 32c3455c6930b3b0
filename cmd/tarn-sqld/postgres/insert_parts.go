package postgres

import (
	"context"
	"errors"
	"io"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/budget"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// The syntax trees of 16 MB of VALUES would need gigabytes, here and on the node. So a long INSERT runs as several
// statements in one transaction, and only one of them has a tree at a time.

// longInsertBytes is the size above which an INSERT is divided. A shorter statement cannot have too many tokens.
const longInsertBytes = 512 << 10

var partSize = syntax.Size{Bytes: 1 << 20, Tokens: 32 << 10}

// insertTag is the command tag of an INSERT, without its row count.
const insertTag = "INSERT 0 "

// inParts extends the job of an INSERT's first part to all parts.
func (s *session) inParts(first job, parts *syntax.InsertParts) job {
	all := first
	if first.open != nil {
		all.open = func(ctx context.Context) (source, error) {
			rows := &returnedRows{memory: s.sessionMemory()}
			if err := s.eachPart(ctx, first, parts, rows.add); err != nil {
				rows.Close()
				return nil, err
			}
			return rows, nil
		}
		return all
	}

	all.do = func(ctx context.Context) (string, error) {
		total := 0
		err := s.eachPart(ctx, first, parts, func(ctx context.Context, part job) error {
			tag, err := part.do(ctx)
			if err != nil {
				return err
			}
			count, err := strconv.Atoi(strings.TrimPrefix(tag, insertTag))
			total += count
			return err
		})
		return insertTag + strconv.Itoa(total), err
	}
	return all
}

// eachPart plans each part, and calls run in the session's transaction.
func (s *session) eachPart(
	ctx context.Context, first job, parts *syntax.InsertParts, run func(context.Context, job) error,
) (err error) {
	if s.tx.node == nil {
		s.tx.continues = true
		ctx, err = s.within(ctx)
		if err != nil {
			return err
		}
	}

	s.tx.part = 1
	defer func() { s.tx.part = 0 }()
	if err := run(ctx, first); err != nil {
		return err
	}
	for s.tx.part < parts.Len() && ctx.Err() == nil {
		part, err := s.plan(syntax.First(parts.Text(s.tx.part)), nil)
		if err != nil {
			return err
		}
		if (part.open == nil) != (first.open == nil) {
			return errorf(syntaxError, "RETURNING must follow the last row of VALUES")
		}
		s.tx.part++
		if err := run(ctx, part); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// returnedRows has the result of RETURNING for all parts, because a write ends before its client reads a row.
type returnedRows struct {
	source  // of the last part
	batches []arrow.RecordBatch
	bytes   int64
	memory  budget.Rows
}

// add runs a part, and keeps its rows.
func (r *returnedRows) add(ctx context.Context, part job) error {
	rows, err := part.open(ctx)
	if err != nil {
		return err
	}
	defer rows.Close()
	r.source = rows
	for {
		batch, err := rows.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		r.batches = append(r.batches, batch)
		r.bytes += schema.BatchBytes(batch)
		if err := r.memory.Hold(r.bytes); err != nil {
			return err
		}
	}
}

// Next implements source.
func (r *returnedRows) Next() (arrow.RecordBatch, error) {
	if len(r.batches) == 0 {
		return nil, io.EOF
	}
	batch := r.batches[0]
	r.batches = r.batches[1:]
	return batch, nil
}

// Close implements source.
func (r *returnedRows) Close() {
	for _, batch := range r.batches {
		batch.Release()
	}
	r.batches = nil
	r.memory.Close()
}
