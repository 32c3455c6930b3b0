package postgres

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/dialect"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// copyIn is COPY table (columns) FROM STDIN. All rows are one commit.
type copyIn struct {
	session *session
	table   string
	info    wire.TableInfo // set by fields
	columns []string       // nil: all
	format  *copyFormat
}

// planCopyIn plans COPY … FROM STDIN, for a table whose name is resolved.
func (s *session) planCopyIn(table *syntax.TableRef, columns []syntax.Ident, format *copyFormat) (job, error) {
	if table.AsOf != nil {
		return job{}, errorf(featureNotSupported, "COPY cannot write to an old version of a table")
	}
	path := dialect.TrimQualifiers(table.Path, s.settings.database)
	if len(path) > 2 {
		return job{}, errorf(featureNotSupported, "COPY into the other database %q is not supported", path[0].Name)
	}
	c := &copyIn{
		session: s,
		table:   naming.JoinName(path.Qualifier(1).Name, path.Last().Name),
		columns: syntax.Names(columns),
		format:  format,
	}
	return job{do: c.run, changes: "COPY FROM"}, nil
}

// run receives the client's COPY data and streams it into the table, in one commit.
func (c *copyIn) run(ctx context.Context) (tag string, err error) {
	fields, err := c.fields(ctx)
	if err != nil {
		return "", err
	}
	s := c.session
	memory := s.sessionMemory()
	defer memory.Close()
	if err := memory.Hold(copyBytes); err != nil {
		return "", err
	}

	data, w := io.Pipe()
	rows, err := newCopyRows(data, c.format, fields, s.settings.inputRules(), memory.Hold)
	if err != nil {
		return "", err
	}

	s.conn.send(&pgproto3.CopyInResponse{
		OverallFormat:     byte(c.format.code()),
		ColumnFormatCodes: c.format.codes(len(fields)),
	})
	if err := s.conn.flush(); err != nil {
		return "", err
	}

	ctx = rpc.WithTimeZone(ctx, s.settings.zone().String())
	var receipt wire.Receipt
	loaded := make(chan error, 1)
	go func() {
		var err error
		defer func() {
			data.CloseWithError(errors.Join(errLoaded, err)) // the client may still send
			loaded <- err
		}()
		defer contain.Recover("COPY FROM", &err)
		receipt, err = s.load(ctx, c.info, rows.batches())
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

// fields resolves the name of the table, and returns the target columns of the COPY.
func (c *copyIn) fields(ctx context.Context) ([]schema.Field, error) {
	info, err := c.session.node.Resolve(ctx, c.table)
	if err != nil {
		return nil, err
	}
	c.table = info.Name
	c.info = info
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
			return nil, fault.Errorf(fault.ColumnNotFound, "table %q has no column %q%s",
				c.table, name, fault.DidYouMean(name, all.Names()))
		}
		if slices.ContainsFunc(fields, func(f schema.Field) bool { return f.ID == all.Fields[i].ID }) {
			return nil, errorf(duplicateColumn, "column %q specified more than once", name)
		}
		fields = append(fields, all.Fields[i])
	}
	return fields, nil
}

// maxCopyMessage limits the size of CopyData, in bytes. ADBC sends up to 16 MiB.
const maxCopyMessage = 16<<20 + 4

// receiveCopy writes the client's COPY data to w.
func (s *session) receiveCopy(w io.Writer) error {
	defer s.resetDecoder()
	for {
		m, err := s.receive(true /* isCopying */)
		if err != nil {
			return err
		}
		switch m := m.(type) {
		case *pgproto3.CopyData:
			if _, err := w.Write(m.Data); err != nil {
				return err
			}
		case *oversized:
			return m.reason()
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
