package duck

import (
	"context"
	"time"

	duckdb "github.com/duckdb/duckdb-go-bindings"
)

// interruptInterval is the time between interrupts of a canceled connection.
const interruptInterval = 10 * time.Millisecond

// interruptOnCancel interrupts the connection from its cancellation until the caller calls stop. One interrupt is not
// enough, because DuckDB clears it whenever it begins to plan or run a statement.
func (c *Conn) interruptOnCancel() (stop func()) {
	stopping := make(chan struct{})
	stopped := make(chan struct{})
	prevent := context.AfterFunc(c.ctx, func() {
		defer close(stopped)
		for {
			duckdb.Interrupt(c.conn)
			select {
			case <-stopping:
				return
			case <-time.After(interruptInterval):
			}
		}
	})
	return func() {
		if !prevent() {
			close(stopping)
			<-stopped
		}
	}
}

// canceled returns the cause of the connection's cancellation, or nil.
func (c *Conn) canceled() error { return context.Cause(c.ctx) }
