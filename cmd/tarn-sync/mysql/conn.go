package mysql

import (
	"context"
	"crypto/tls"
	"net"
	"strings"
	"time"

	"github.com/go-mysql-org/go-mysql/client"
	protocol "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
)

// settings make the text of a value the same in the copy and in the log, whatever the server sets. No statement waits
// long for a lock, because other sessions would queue behind it.
const settings = `SET NAMES utf8mb4, time_zone = '+00:00', sql_mode = 'ALLOW_INVALID_DATES',
	autocommit = 1, transaction_isolation = 'REPEATABLE-READ', sql_select_limit = 18446744073709551615,
	sql_big_selects = 1, max_execution_time = 0, information_schema_stats_expiry = 0,
	wait_timeout = 604800, net_write_timeout = 3600, lock_wait_timeout = 1`

const connectTimeout = 10 * time.Second

// conn is a connection that is closed if a context ends during a statement. It is not safe for concurrent use.
type conn struct {
	*client.Conn
	socket net.Conn
}

// querier is a conn or a source.
type querier interface {
	// query returns the rows of a statement, with "" for null.
	query(ctx context.Context, statement string) ([][]string, error)
}

func (a *address) connect(ctx context.Context) (*conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	c, err := a.login(ctx, a.tls)
	if err != nil && a.isTLSOptional && strings.Contains(err.Error(), "does not support TLS") {
		c, err = a.login(ctx, nil)
	}
	if err != nil {
		return nil, classify(err)
	}
	err = checkVersion(c.GetServerVersion())
	if err == nil {
		err = c.exec(ctx, settings)
	}
	if err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func (a *address) login(ctx context.Context, config *tls.Config) (*conn, error) {
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", a.host)
	if err != nil {
		return nil, err
	}
	c := &conn{socket: socket}
	defer context.AfterFunc(ctx, c.close)()
	dial := func(context.Context, string, string) (net.Conn, error) { return socket, nil }
	c.Conn, err = client.ConnectWithDialer(ctx, "tcp", a.host, a.user, a.password, a.database, dial,
		func(c *client.Conn) error {
			c.SetTLSConfig(config)
			c.SetAttributes(map[string]string{"program_name": "tarn-sync"})
			return nil
		})
	if err != nil {
		c.close()
		return nil, err
	}
	c.EnableReadBuffering(64 << 10)
	return c, nil
}

func checkVersion(version string) error {
	switch {
	case strings.Contains(version, "MariaDB"):
		return fault.Errorf(fault.Unsupported,
			"the server is MariaDB (%s), which is not supported: its GTIDs and its binary log differ from MySQL's",
			version).
			WithHint("export the tables as CSV, and use tarn ingest")
	case strings.HasPrefix(version, "5."):
		return fault.Errorf(fault.Unsupported, "MySQL %s is too old; version 8.0 or later is needed", version).
			WithHint("upgrade the server")
	}
	return nil
}

// close does not wait for the server, and may be called concurrently.
func (c *conn) close() { c.socket.Close() }

func (c *conn) exec(ctx context.Context, statements ...string) error {
	for _, statement := range statements {
		if _, err := c.query(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

func (c *conn) query(ctx context.Context, statement string) (rows [][]string, _ error) {
	err := c.each(ctx, statement, func(row cdc.Row) error {
		texts := make([]string, len(row))
		for i, cell := range row {
			texts[i] = string(cell)
		}
		rows = append(rows, texts)
		return nil
	})
	return rows, err
}

// each calls visit with the server's text of each row, as it arrives. An error of visit closes the connection.
func (c *conn) each(ctx context.Context, statement string, visit func(cdc.Row) error) error {
	defer context.AfterFunc(ctx, c.close)()
	var row cdc.Row
	var failed error
	err := c.ExecuteSelectStreaming(statement, new(protocol.Result), func(values []protocol.FieldValue) error {
		row = row[:0]
		for i := range values {
			row = append(row, cellOf(&values[i]))
		}
		failed = visit(row)
		return failed
	}, func(result *protocol.Result) error {
		for _, f := range result.Fields {
			f.Type = protocol.MYSQL_TYPE_VAR_STRING // so that the driver does not parse numbers
		}
		return nil
	})
	if failed != nil {
		c.close()
		return failed
	}
	return classify(err)
}

func cellOf(v *protocol.FieldValue) []byte {
	switch {
	case v.Type == protocol.FieldValueTypeNull:
		return nil
	case len(v.AsString()) == 0:
		return []byte{}
	}
	return v.AsString()
}
