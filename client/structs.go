package client

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/govalue"
)

// Append adds structs to a table, all or none, like Client.Append. T is as for NewAppender.
func Append[T any](ctx context.Context, q Querier, table string, rows []T) (Receipt, error) {
	return writeStructs(ctx, q, table, rows, q.base().Append)
}

// Upsert is like Append, but its rows replace those with the same primary key. Columns without a field keep their
// values.
func Upsert[T any](ctx context.Context, q Querier, table string, rows []T) (Receipt, error) {
	return writeStructs(ctx, q, table, rows, q.base().Upsert)
}

// Delete deletes the rows with the primary keys in keys, which may have other fields too.
func Delete[T any](ctx context.Context, q Querier, table string, keys []T) (Receipt, error) {
	return writeStructs(ctx, q, table, keys, q.base().Delete)
}

func writeStructs[T any](
	ctx context.Context, q Querier, table string, rows []T,
	send func(context.Context, string, arrow.RecordBatch) (Receipt, error),
) (Receipt, error) {
	write, err := NewTableWrite(ctx, q, table, "", rows)
	if err != nil {
		return Receipt{}, err
	}
	return send(ctx, write.Table, write.Rows)
}

// NewTableWrite converts structs to a change for Client.Write. T is as for NewAppender, and mode as in TableWrite.
func NewTableWrite[T any](ctx context.Context, q Querier, table, mode string, rows []T) (TableWrite, error) {
	info, encoder, err := encoderFor[T](ctx, q.base(), table)
	if err != nil {
		return TableWrite{}, err
	}
	for i := range rows {
		if err := encoder.Append(&rows[i]); err != nil {
			return TableWrite{}, public(fault.Errorf(fault.FromError(err).Code, "the row at index %d: %w", i, err))
		}
	}
	batch, err := encoder.Take()
	return TableWrite{Table: info.Name, Mode: mode, Rows: batch}, public(err)
}

// encoderFor returns a table as the session sees it now, and an encoder for its columns.
func encoderFor[T any](
	ctx context.Context, s *session, table string,
) (info wire.TableInfo, _ *govalue.Encoder[T], _ error) {
	ctx, err := s.enter(ctx)
	if err != nil {
		return info, nil, err
	}
	info, err = s.rpc.Resolve(ctx, table)
	if err != nil {
		return info, nil, public(err)
	}
	if info.View != nil || info.Options.View != nil {
		return info, nil, fault.Errorf(fault.InvalidArgument, "%q is a view", info.Name).WithHint("write to its table")
	}
	encoder, err := govalue.NewEncoder[T](info.Schema.Schema().Arrow().Fields(), s.zone)
	return info, encoder, public(err)
}

// decodeBatch returns the rows of a batch as values of T; see Structs.
func decodeBatch[T any](batch arrow.RecordBatch) ([]T, error) {
	decoder, err := govalue.NewDecoder[T](batch.Schema())
	if err != nil {
		return nil, err
	}
	rows := slices.Grow([]T(nil), int(batch.NumRows()))
	_, err = decoder.Decode(batch, func(row T, _ error) bool {
		rows = append(rows, row)
		return true
	})
	return rows, err
}
