package postgres

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/client/rpc"
	shell "github.com/tarnlake/tarn/internal/client/session"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/sqllogic"
)

// scriptSession is a connection with its own settings and transaction.
type scriptSession interface {
	execute(context.Context, wire.Statement) scriptResult
	close(context.Context) error
}

func (run *scriptRun) connect(user, name string) scriptSession {
	dial := run.lake.dialer(run.t, user)
	if run.way == wayPostgres {
		port := servePort(run.t, dial, nil)
		return portSession{port.dial(run.t, "sslmode=disable").PgConn(), run.requires("extended_protocol")}
	}

	c, err := dial(run.t.Context(), "")
	if err != nil {
		run.t.Fatal(err)
	}
	run.t.Cleanup(func() { c.Close() })

	state := shell.New(c)
	s := nativeSession{Session: state, send: state.ExecuteStatement, format: textFormatter}
	if name == "none" {
		s.send = c.Execute
	}
	return s
}

// request returns a statement with the parameters and the id of its record.
func (run *scriptRun) request(r *sqllogic.Record, text string) (wire.Statement, error) {
	request := wire.Statement{SQL: text, NoPushdown: run.way == wayDuckDB}
	if id := r.Option("id"); id != "" {
		request.ID = fmt.Sprint(id, "-", run.lake.generation)
	}

	for _, bind := range r.Binds {
		typeName, literal, _ := strings.Cut(run.expand(bind), " ")
		dataType, err := schema.ParseType(typeName)
		if err != nil {
			return request, err
		}
		parameter, _, err := array.FromJSON(memory.DefaultAllocator, dataType, strings.NewReader("["+literal+"]"))
		if err != nil {
			return request, err
		}
		request.Parameters = append(request.Parameters, parameter)
	}
	return request, nil
}

// nativeSession is a session of the Go client, as in "tarn sql".
type nativeSession struct {
	*shell.Session
	send   func(context.Context, wire.Statement) (*rpc.Result, error)
	format func(arrow.Array) schema.AppendText
}

func (s nativeSession) close(ctx context.Context) error { return s.Close(ctx) }

func (s nativeSession) execute(ctx context.Context, request wire.Statement) (got scriptResult) {
	result, err := s.send(ctx, request)
	if err != nil {
		return scriptResult{err: fault.FromError(err)}
	}
	if result == nil {
		return got
	}

	for _, field := range result.Schema().Fields() {
		got.columns = append(got.columns, field.Name+" "+schema.TypeText(field.Type))
	}
	for batch, err := range result.Batches() {
		if err != nil {
			return scriptResult{err: fault.FromError(err)}
		}
		for row := range int(batch.NumRows()) {
			got.addRow(textCells(batch.Columns(), row, s.format))
		}
	}
	return got
}

// textCells formats a row. A null is nil.
func textCells(columns []arrow.Array, row int, format func(arrow.Array) schema.AppendText) [][]byte {
	cells := make([][]byte, len(columns))
	for i, column := range columns {
		if column.IsValid(row) {
			cells[i] = format(column)([]byte{}, row)
		}
	}
	return cells
}

// textFormatter formats values as the PostgreSQL port does, so that all ways can expect the same text.
func textFormatter(column arrow.Array) schema.AppendText {
	style := value.Style{Zone: time.UTC, ExtraFloatDigits: 1}
	if timestamp, ok := column.DataType().(*arrow.TimestampType); ok {
		if timestamp.Unit == arrow.Nanosecond { // PostgreSQL's format would hide the last three digits
			return schema.CellOf(column)
		}
		style.Zone = kit.Must(schema.LoadZone(timestamp.TimeZone))
	}
	return style.Cells(column, value.TextFormat)
}

// portSession is a session on the PostgreSQL port.
type portSession struct {
	conn     *pgconn.PgConn
	extended bool // uses the extended protocol even without parameters
}

// close ends the transaction and drops temporary tables first. The server would do so only after Close has returned.
func (s portSession) close(ctx context.Context) error {
	return errors.Join(s.conn.Exec(ctx, "ROLLBACK; DISCARD TEMP").Close(), s.conn.Close(ctx))
}

var (
	transactionStatuses = map[byte]string{'I': "idle", 'T': "open", 'E': "failed"}
	rowCountInTag       = regexp.MustCompile(`\d+$`)
)

func (s portSession) execute(ctx context.Context, request wire.Statement) scriptResult {
	result, hasColumns, err := s.send(ctx, request)
	got := scriptResult{transaction: transactionStatuses[s.conn.TxStatus()]}
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		got.err = &fault.Error{State: fault.State(e.Code), Message: e.Message, Hint: e.Hint}
		return got
	}
	if err != nil {
		got.err = fault.FromError(err)
		return got
	}

	got.tag = result.CommandTag.String()
	if !hasColumns {
		got.rows = rowCountInTag.FindAllString(got.tag, 1)
	}
	for _, row := range result.Rows {
		got.addRow(row)
	}
	return got
}

// send returns the result of the last statement in a request.
func (s portSession) send(ctx context.Context, request wire.Statement) (_ *pgconn.Result, hasColumns bool, _ error) {
	var results *pgconn.MultiResultReader
	if s.extended || len(request.Parameters) > 0 {
		var types []uint32
		for _, parameter := range request.Parameters {
			types = append(types, value.TypeOf(parameter.DataType()).OID)
		}
		var batch pgconn.Batch
		batch.ExecParams(request.SQL, textCells(request.Parameters, 0, textFormatter), types, nil, nil)
		results = s.conn.ExecBatch(ctx, &batch)
	} else {
		results = s.conn.Exec(ctx, request.SQL)
	}

	last := &pgconn.Result{}
	for results.NextResult() {
		hasColumns = len(results.ResultReader().FieldDescriptions()) > 0
		last = results.ResultReader().Read()
	}
	return last, hasColumns, results.Close()
}
