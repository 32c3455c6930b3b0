package rpc

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/google/uuid"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/metadata"
)

// Client is connected to one node at a time. It starts with the first address that responds, and fails over to another
// address if that node fails.
type Client struct {
	addr   string
	dialer *dialer
	flight flight.Client
	conn   *grpc.ClientConn
	mem    memory.Allocator

	blockMem memory.Allocator // allocates decoded blocks
	maxBlock int64            // limit for the bytes of a decoded block

	reuse bool // see WithCallReuse
	idle  atomic.Pointer[exchange]

	aborted sync.Map // by transaction id: the error of a write that may or may not be part of the transaction

	mu      sync.Mutex
	streams map[transport.Put][]*producerStream // idle append streams
	done    bool

	siblings siblings
}

var errClosed = fault.Errorf(fault.Unavailable, "the client is closed")

// Addr returns the node address, or the list of addresses, that was given to Dial.
func (c *Client) Addr() string { return c.addr }

// Close closes the connection. Running calls fail.
func (c *Client) Close() error {
	c.mu.Lock()
	c.done = true
	for _, idle := range c.streams {
		for _, l := range idle {
			l.hangUp()
		}
	}
	c.streams = nil
	c.mu.Unlock()
	c.siblings.close()
	return c.conn.Close()
}

// IsClosed reports whether Close has been called.
func (c *Client) IsClosed() bool { return c.conn.GetState() == connectivity.Shutdown }

// CreateTable creates a table.
func (c *Client) CreateTable(ctx context.Context, req wire.CreateTable) (wire.TableInfo, error) {
	return Call(ctx, c, wire.ActionCreateTable, req)
}

// Tables describes the newest version of every table, sorted by name.
func (c *Client) Tables(ctx context.Context) ([]wire.TableInfo, error) {
	list, err := c.List(ctx)
	return list.Tables, err
}

// List returns a consistent snapshot of the tables, views and schemas.
func (c *Client) List(ctx context.Context) (wire.TableList, error) {
	return Call(ctx, c, wire.ActionListTables, wire.None{})
}

// Find returns a consistent snapshot of some tables and views; see wire.FindTables. Its cost does not depend on the
// other tables.
func (c *Client) Find(ctx context.Context, names ...string) (wire.TableList, error) {
	if len(names) == 0 {
		return wire.TableList{}, nil
	}
	return Call(ctx, c, wire.ActionFindTables, wire.FindTables{
		Names: slices.Compact(slices.Sorted(slices.Values(names))),
	})
}

// Resolve describes the table or view that a name in a SQL statement refers to; see wire.ResolveName. It fails like
// Table if there is none.
func (c *Client) Resolve(ctx context.Context, name string) (wire.TableInfo, error) {
	matches, err := c.Find(ctx, name)
	if err != nil {
		return wire.TableInfo{}, err
	}
	info, found, err := matches.Resolve(name)
	if found || err != nil {
		return info, err
	}
	return c.Table(ctx, name, expr.At{}) // its error has the reason, and suggests a similar name
}

// Table describes one version of a table, or a view. The zero At is the newest version.
func (c *Client) Table(ctx context.Context, name string, at expr.At) (wire.TableInfo, error) {
	return Call(ctx, c, wire.ActionGetTable, wire.GetTable{Name: name, At: at})
}

// AlterTable changes a table's schema or options, as one new version.
func (c *Client) AlterTable(ctx context.Context, req wire.AlterTable) (wire.TableInfo, error) {
	return Call(ctx, c, wire.ActionAlterTable, req)
}

// DroppedTables returns the tables that UndropTable can restore, most recently dropped first.
func (c *Client) DroppedTables(ctx context.Context) ([]wire.DroppedTable, error) {
	list, err := c.List(ctx)
	return list.Dropped, err
}

// UndropTable restores a dropped table with all its versions.
func (c *Client) UndropTable(ctx context.Context, req wire.UndropTable) (wire.TableInfo, error) {
	return Call(ctx, c, wire.ActionUndropTable, req)
}

// RollbackTable commits a new version of a table with the rows of an earlier version. Columns and options do not
// change.
func (c *Client) RollbackTable(ctx context.Context, name string, to expr.At) (wire.TableInfo, error) {
	return Call(ctx, c, wire.ActionRollback, wire.RollbackTable{Name: name, To: to})
}

// CloneTable creates a zero-copy clone of a table version, with its rows, columns and options. Later changes to either
// table do not affect the other. The zero At is the newest version.
func (c *Client) CloneTable(ctx context.Context, name, as string, at expr.At) (wire.TableInfo, error) {
	return Call(ctx, c, wire.ActionClone, wire.CloneTable{Name: name, As: as, At: at})
}

// DropTable drops a table with all its versions. UndropTable can restore it for a week, unless a full disk needs the
// space.
func (c *Client) DropTable(ctx context.Context, name string) error {
	return c.DropTableIf(ctx, wire.DropTable{Name: name})
}

// DropTableIf is a conditional DropTable. If the table has a newer version than req.IfVersion, the call fails with
// fault.Conflict.
func (c *Client) DropTableIf(ctx context.Context, req wire.DropTable) error {
	return Do(ctx, c, wire.ActionDropTable, req)
}

// NextValues takes any number of values from a sequence. A rollback does not return them. If ctx has a
// transport.RestartLog, a load with that log fails after a restart of the sequence.
func (c *Client) NextValues(ctx context.Context, req wire.NextValues) (all []int64, _ error) {
	for count := req.Count; len(all) < count; {
		req.Count = min(count-len(all), wire.MaxNextValues)
		taken, err := Call(ctx, c, wire.ActionNextValues, req)
		if err != nil {
			return nil, err
		}
		transport.RestartLogOf(ctx).Add(taken.Restarts)
		all = append(all, taken.Values...)
	}
	return all, nil
}

// History returns the retained versions of a table, oldest first.
func (c *Client) History(ctx context.Context, name string) ([]wire.Commit, error) {
	h, err := Call(ctx, c, wire.ActionHistory, wire.GetTable{Name: name})
	return h.Commits, err
}

// Segments lists the segments of one version of a table, in commit order.
func (c *Client) Segments(ctx context.Context, name string, at expr.At) (wire.SegmentList, error) {
	return Call(ctx, c, wire.ActionSegments, wire.GetTable{Name: name, At: at})
}

// Layout returns the row counts and sizes of a segment's blocks in a table version.
func (c *Client) Layout(ctx context.Context, req wire.GetLayout) (wire.Layout, error) {
	return Call(ctx, c, wire.ActionLayout, req)
}

// VerifySegments reads segments on the node and verifies all checksums.
func (c *Client) VerifySegments(ctx context.Context, req wire.VerifySegments) (wire.SegmentReport, error) {
	return Call(ctx, c, wire.ActionSegment, req)
}

// Explain returns the plan of a query and how much it would read, without running it.
func (c *Client) Explain(ctx context.Context, q *expr.Query) (wire.Explanation, error) {
	return Call(ctx, c, wire.ActionExplain, *q)
}

// WithProgress returns a context for one query or statement, and the id to pass to Client.Progress while it runs.
func WithProgress(ctx context.Context) (_ context.Context, id string) {
	id = uuid.NewString()
	return metadata.AppendToOutgoingContext(ctx, transport.ProgressHeader, id), id
}

// Progress returns how much of a running query is done. It is the zero value if the node does not know the query.
func (c *Client) Progress(ctx context.Context, id string) (wire.Progress, error) {
	return Call(ctx, c, wire.ActionProgress, wire.GetProgress{ID: id})
}

// Tiers returns the current tiers of a table's rows, and the target tiers of its storage policy.
func (c *Client) Tiers(ctx context.Context, table string) (wire.TierList, error) {
	return Call(ctx, c, wire.ActionTiers, wire.GetTable{Name: table})
}

// Status returns the state of the node and the health of its cluster.
func (c *Client) Status(ctx context.Context) (wire.Status, error) {
	return Call(ctx, c, wire.ActionStatus, wire.None{})
}
