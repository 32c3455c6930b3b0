package duck

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"

	duckdb "github.com/duckdb/duckdb-go-bindings"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// session is a connection of DuckDB, which serves one Conn after another. Between them, it is in its initial state.
type session struct {
	conn duckdb.Connection
	id   int64 // the value of sessionSetting
}

const (
	maxIdleSessions   = 16
	maxResetVariables = 2 // resetting more costs as much as a new session
)

// openConns has each open *Conn of the process, by the id of its session.
var openConns sync.Map

// Connect returns a connection without tables. Once ctx is canceled, its statements fail, whether they are being
// planned or running.
func (d *DB) Connect(ctx context.Context) (*Conn, error) {
	s, err := d.takeSession()
	if err != nil {
		return nil, err
	}

	c := &Conn{
		db: d, conn: s.conn, id: s.id, ctx: ctx, earlierCastPanics: castPanics.Load(),
		byName: map[object]*source{}, defined: map[object]bool{}, macros: map[string]string{},
		batchArrived: make(chan struct{}, 1),
	}
	openConns.Store(c.id, c)
	c.unwatch = c.interruptOnCancel()
	if err := c.limitOperators(); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (d *DB) takeSession() (session, error) {
	select {
	case s := <-d.idle:
		return s, nil
	default:
		return d.newSession()
	}
}

func (d *DB) newSession() (session, error) {
	s := session{id: rand.Int64()}
	if duckdb.Connect(d.db, &s.conn) == duckdb.StateError {
		return session{}, errors.New("cannot connect to DuckDB")
	}
	if err := run(s.conn, fmt.Sprintf("SET SESSION %s = %d", sessionSetting, s.id)); err != nil {
		duckdb.Disconnect(&s.conn)
		return session{}, err
	}
	return s, nil
}

// Close drops the tables of the connection. Its statements must be closed.
func (c *Conn) Close() {
	c.unwatch()
	openConns.Delete(c.id)
	if !c.reset() || !c.db.keepSession(session{c.conn, c.id}) {
		duckdb.Disconnect(&c.conn)
	}
	for _, s := range c.sources {
		s.close()
	}
}

// reset returns the session to its initial state, and reports whether it could. A change of that state must be
// recorded in the Conn even if its statement fails.
func (c *Conn) reset() bool {
	hasOpenStatement := c.running && !c.begun
	if hasOpenStatement || c.altered || c.db.unchecked || len(c.variables) > maxResetVariables {
		return false
	}

	undo := ""
	if c.begun {
		undo = "ROLLBACK;" // it also waits for the tasks of an unfinished statement
	}
	if c.zone != "" {
		undo += "SET SESSION TimeZone = 'UTC';"
	}
	for number := range c.variables {
		undo += syntax.Format(syntax.NewUtility("RESET VARIABLE", syntax.NewTable(variableName(number)))) + ";"
	}
	return undo == "" || run(c.conn, undo) == nil
}

// keepSession adds a session to the idle ones, and reports whether there was room.
func (d *DB) keepSession(s session) bool {
	select {
	case d.idle <- s:
		return true
	default:
		return false
	}
}
