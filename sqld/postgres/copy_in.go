package postgres

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/schema"
	"github.com/tarnlake/tarn/sqld/postgres/catalog"
)

// copyIn is COPY table (columns) FROM STDIN. All rows are one commit.
type copyIn struct {
	session *session
	table   string
	columns []string // nil: all
	format  *copyFormat
}

// planCopyIn plans COPY … FROM STDIN. from is the token index of FROM.
func (s *session) planCopyIn(st syntax.Statement, from int) (job, error) {
	if !st.Is(from, "from", "stdin") || from < 2 {
		return job{}, errorf(featureNotSupported, "only COPY … FROM STDIN is supported").WithHint(`\copy in psql sends a file; or load it with "tarn ingest"`)
	}
	format, err := parseCopy(st.From(from + 2))
	if err != nil {
		return job{}, err
	}
	if format.name == "binary" {
		return job{}, errorf(featureNotSupported, "COPY … FROM STDIN supports text and CSV, but not the binary format").WithHint("WITH (FORMAT csv)")
	}

	c := &copyIn{session: s, format: format}
	target := syntax.Split(catalog.ForNode(st.Until(from).From(1), s.settings.database).String())[0].Tokens
	c.table = written(target[0])
	target = target[1:]
	if len(target) > 1 && target[0].IsSymbol(".") {
		c.table = wire.JoinName(c.table, written(target[1]))
		target = target[2:]
	}
	for _, t := range target {
		if t.Name() != "" {
			c.columns = append(c.columns, written(t))
		}
	}
	return job{do: c.run, changes: "COPY FROM"}, nil
}

// written returns an identifier's name as Tarn resolves it: unlike PostgreSQL, it preserves the case of unquoted names.
func written(t syntax.Token) string {
	if t.Kind == syntax.Word {
		return t.Text
	}
	return t.Name()
}

// run receives the client's COPY data and streams it into the table, in one commit.
func (c *copyIn) run(ctx context.Context) (tag string, err error) {
	fields, err := c.fields(ctx)
	if err != nil {
		return "", err
	}
	s := c.session
	s.conn.send(&pgproto3.CopyInResponse{ColumnFormatCodes: make([]uint16, len(fields))})
	if err := s.conn.flush(); err != nil {
		return "", err
	}

	data, w := io.Pipe()
	rows := &copyRows{format: c.format, fields: fields, in: data}
	var receipt wire.Receipt
	loaded := make(chan error, 1)
	go func() {
		var err error
		receipt, err = s.node.Load(ctx, c.table, "", rows.batches())
		data.CloseWithError(errors.Join(errLoaded, err)) // the client may still send
		loaded <- err
	}()

	received := s.receiveCopy(w)
	w.CloseWithError(received) // nil: all rows are there
	err = <-loaded
	if received != nil && !errors.Is(received, errLoaded) {
		return "", received
	}
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("COPY %d", receipt.Rows), nil
}

// errLoaded stops the transfer of COPY data after the node's load has ended, most likely with an error.
var errLoaded = errors.New("the load has ended")

// fields returns the target columns of the COPY.
func (c *copyIn) fields(ctx context.Context) ([]schema.Field, error) {
	info, err := c.session.node.Table(ctx, c.table, expr.At{})
	if err != nil {
		return nil, err
	}
	if info.View != nil {
		return nil, errorf(featureNotSupported, "%q is a view, not a table", c.table)
	}

	all := info.Schema.Schema()
	if c.columns == nil {
		return all.Fields, nil
	}
	var fields []schema.Field
	for _, name := range c.columns {
		i := all.Index(name)
		if i < 0 {
			return nil, fault.Errorf(fault.ColumnNotFound, "table %q has no column %q%s", c.table, name, fault.DidYouMean(name, all.Names()))
		}
		fields = append(fields, all.Fields[i])
	}
	return fields, nil
}

// receiveCopy writes the client's COPY data to w.
func (s *session) receiveCopy(w io.Writer) error {
	for {
		m, err := s.in.Receive()
		if err != nil {
			return err
		}
		switch m := m.(type) {
		case *pgproto3.CopyData:
			if _, err := w.Write(m.Data); err != nil {
				return err
			}
		case *pgproto3.CopyDone:
			return nil
		case *pgproto3.CopyFail:
			return errorf(codes[fault.Canceled], "the client aborted COPY: %s", m.Message)
		case *pgproto3.Sync, *pgproto3.Flush: // of the statement
		default:
			return errorf(protocolViolation, "unexpected message type %T during COPY", m)
		}
	}
}
