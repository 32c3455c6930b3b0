package client

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"sync"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/lease"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

// Split is a scan that is divided into parts. Until it is closed, it leases the table version, so that all parts have
// the same snapshot, however late they are read. It is safe for concurrent use.
type Split struct {
	Parts   []Part // each row is in exactly one of them
	Version int64  // of the table

	release func()
}

// Part is a share of a scan, as text that can be passed to another process, also to Python. It grants no rights, and
// has the values of the query's parameters.
type Part string

// Split divides a query that selects and filters the rows of one table into count parts of similar size. Some may be
// empty. The caller must close the result after the last part has been read.
func (c *Client) Split(ctx context.Context, count int, sql string, args ...any) (*Split, error) {
	ctx = c.withZone(ctx)
	statement, err := c.rpc.Bind(ctx, sql, args...)
	if err != nil {
		return nil, public(err)
	}
	statement.TimeZone = c.zoneName
	plan, err := rpc.Call(ctx, c.rpc, wire.ActionSplit, wire.Split{Statement: statement, Parts: count})
	if err != nil {
		return nil, public(err)
	}

	s := &Split{Version: plan.Query.At.Version}
	for _, ranges := range plan.Parts {
		text, err := json.Marshal(wire.ScanPart{Query: plan.Query, Ranges: ranges})
		if err != nil {
			return nil, public(err)
		}
		s.Parts = append(s.Parts, Part(text))
	}
	s.release, err = c.leaseVersion(ctx, wire.TableVersion{Table: plan.Query.At.Table, Version: s.Version})
	if err != nil {
		return nil, public(err)
	}
	return s, nil
}

// leaseVersion keeps a version until release is called, or until some minutes after the client's end.
func (c *Client) leaseVersion(ctx context.Context, version wire.TableVersion) (release func(), _ error) {
	program, _ := os.Executable() // it is only a description
	l := lease.New("scan by "+filepath.Base(program), c.rpc.UpdateLease, slog.Default())
	l.Hold(version)
	if err := l.Keep(ctx, version); err != nil {
		l.Close()
		return nil, err
	}

	renewing, stop := context.WithCancel(c.lifetime)
	var running sync.WaitGroup
	running.Go(func() { l.Run(renewing) })
	return sync.OnceFunc(func() {
		stop()
		running.Wait()
		l.Close()
	}), nil
}

// Close ends the lease. The parts then fail as soon as the version expires.
func (s *Split) Close() { s.release() }

// ReadPart reads a part of a split scan from the nodes that store it, with this client's rights. These must show the
// same rows as those of the client that has split it.
//
// If a node fails, the read resumes at the next row on another node, and it waits up to a minute for one. It fails with
// ErrVersionNotFound if the version has expired, or if rows of the part have been purged.
func (c *Client) ReadPart(ctx context.Context, part Part) (*Rows, error) {
	var parsed wire.ScanPart
	if err := json.Unmarshal([]byte(part), &parsed); err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "this is not a part of a scan: %w", err).
			WithHint("pass a part that Split has returned")
	}
	ctx, cancel := context.WithCancel(ctx)
	reader, err := c.rpc.ReadPart(ctx, parsed)
	if err != nil {
		cancel()
		return nil, public(err)
	}
	return &Rows{source: reader, cancel: cancel}, nil
}
