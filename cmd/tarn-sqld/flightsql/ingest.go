package flightsql

import (
	"cmp"
	"context"
	"io"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/client"
)

// undoTimeout limits the cleanup after a failed call.
const undoTimeout = 5 * time.Second

// DoPutCommandStatementIngest loads rows into a table in one commit or in the open transaction, as cursor.adbc_ingest
// does. It creates the table if the client asks for that.
func (s *service) DoPutCommandStatementIngest(
	ctx context.Context, req flightsql.StatementIngest, rows flight.MessageReader,
) (int64, error) {
	if req.GetTemporary() {
		return 0, fault.Errorf(fault.Unsupported, "temporary tables are not supported").
			WithHint("load into a new table, and drop it later")
	}
	ctx = within(ctx, ingestTransaction(ctx, req))
	node := nodeOf(ctx)

	name := wire.JoinName(req.GetSchema(), req.GetTable())
	matches, err := node.Find(ctx, name)
	if err != nil {
		return 0, err
	}
	name, err = matches.Resolve(name)
	if err != nil {
		return 0, err
	}
	made, err := target(ctx, node, name, req.GetTableDefinitionOptions(), rows)
	if err != nil {
		return 0, err
	}
	receipt, err := node.Load(ctx, name, "", batchesOf(ctx, rows))
	if err != nil && made != nil {
		undo, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
		defer cancel()
		_ = node.DropTableIf(undo, *made) // the first error matters more
	}
	return receipt.Rows, err
}

// target creates the table or checks that it exists, as the client's options demand. If it created the table, made is
// the request that drops it again.
func target(
	ctx context.Context,
	node *client.Client,
	name string,
	want *flightsql.TableDefinitionOptions,
	rows flight.MessageReader,
) (made *wire.DropTable, err error) {
	_, err = node.Table(ctx, name, expr.At{})
	switch {
	case err == nil && want.GetIfExists() == flightsql.TableDefinitionOptionsTableExistsOptionFail:
		return nil, fault.Errorf(fault.TableExists, "table %q already exists", name).
			WithHint("append to it: mode=\"append\"")
	case err == nil && want.GetIfExists() == flightsql.TableDefinitionOptionsTableExistsOptionReplace:
		return nil, fault.Errorf(fault.Unsupported, "replacing table %q is not supported", name).
			WithHint("DROP TABLE, and then mode=\"create\"")
	case !fault.IsCode(err, fault.TableNotFound),
		want.GetIfNotExist() == flightsql.TableDefinitionOptionsTableNotExistOptionFail:
		return nil, err
	}

	sent := rows.Schema()
	if sent == nil {
		return nil, readError(cmp.Or(rows.Err(), io.ErrUnexpectedEOF))
	}
	columns, err := schema.FromArrow(sent)
	if err != nil {
		return nil, err
	}
	info, err := node.CreateTable(ctx, wire.CreateTable{Name: name, Fields: columns.Fields})
	if err != nil {
		return nil, err
	}
	return &wire.DropTable{Name: info.Name, ID: info.ID, IfVersion: info.Version}, nil
}
