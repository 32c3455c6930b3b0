package flightsql

import (
	"cmp"
	"context"
	"io"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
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

	name := naming.JoinName(req.GetSchema(), req.GetTable())
	table, isNew, err := target(ctx, node, name, req.GetTableDefinitionOptions(), rows)
	if err != nil {
		return 0, err
	}
	receipt, err := node.Load(ctx, table.Name, "", batchesOf(ctx, rows))
	if err != nil && isNew {
		undo, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
		defer cancel()
		drop := wire.DropTable{Name: table.Name, ID: table.ID, IfVersion: table.Version}
		_ = node.DropTableIf(undo, drop) // the first error matters more
	}
	return receipt.Rows, err
}

// target creates the table or checks that it exists, as the client's options demand.
func target(
	ctx context.Context,
	node *rpc.Client,
	name string,
	want *flightsql.TableDefinitionOptions,
	rows flight.MessageReader,
) (_ wire.TableInfo, isNew bool, _ error) {
	table, err := node.Resolve(ctx, name)
	switch {
	case err == nil && want.GetIfExists() == flightsql.TableDefinitionOptionsTableExistsOptionFail:
		return table, false, fault.Errorf(fault.TableExists, "table %q already exists", table.Name).
			WithHint("append to it: mode=\"append\"")
	case err == nil && want.GetIfExists() == flightsql.TableDefinitionOptionsTableExistsOptionReplace:
		return table, false, fault.Errorf(fault.Unsupported, "replacing table %q is not supported", table.Name).
			WithHint("in one transaction, run TRUNCATE and load with mode=\"append\"")
	case !fault.IsCode(err, fault.TableNotFound),
		want.GetIfNotExist() == flightsql.TableDefinitionOptionsTableNotExistOptionFail:
		return table, false, err
	}

	sent := rows.Schema()
	if sent == nil {
		return table, false, readError(cmp.Or(rows.Err(), io.ErrUnexpectedEOF))
	}
	columns, err := schema.FromArrow(sent)
	if err != nil {
		return table, false, err
	}
	table, err = node.CreateTable(ctx, wire.CreateTable{Name: name, Fields: columns.Fields})
	return table, err == nil, err
}
