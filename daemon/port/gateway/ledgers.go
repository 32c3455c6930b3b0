package gateway

import (
	"context"
	"fmt"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/port/gateway/iceberg"
	"github.com/tarnlake/tarn/daemon/port/gateway/s3"
	"github.com/tarnlake/tarn/internal/naming"
)

// ledgerBytes estimates the memory size of a table's ledger (its versions and their segments).
func ledgerBytes(t *iceberg.Table) int64 {
	bytes := t.EntryBytes() + 200*len(t.Commits) + 24*len(t.Kept) + 16*len(t.Transactions)
	for _, s := range t.Schemas {
		bytes += 300 * len(s.Fields)
	}
	return int64(bytes)
}

// ledgerKey returns the cache key of a ledger. Users share it only if they may read the same rows and versions.
func ledgerKey(t *iceberg.Table) string { return t.Dir() + t.Lineage }

func (r reader) seenKey(which wire.GetLedger) string {
	return fmt.Sprintf("%s/%s/%s", r.user.ID, which.Table, which.Name)
}

// newest fetches a table's Iceberg representation, including its latest commit.
func (r reader) newest(ctx context.Context, which wire.GetLedger) (*iceberg.Table, error) {
	t, _, err := r.fetchLedger(ctx, which)
	return t, err
}

// current is newest for a reader that takes the latest commit for the table's current rows.
func (r reader) current(ctx context.Context, which wire.GetLedger) (*iceberg.Table, error) {
	t, stopped, err := r.fetchLedger(ctx, which)
	if stopped != nil { // S3 clients would retry after the status of its own code
		return nil, fault.Errorf(fault.InvalidArgument, "%s", stopped.Message).WithHint("%s", stopped.Hint)
	}
	return t, err
}

// fetchLedger also returns wire.Ledger.Stopped.
func (r reader) fetchLedger(
	ctx context.Context, which wire.GetLedger,
) (_ *iceberg.Table, stopped *fault.Error, _ error) {
	start := r.cfg.now()
	key, found := r.seen.find(r.seenKey(which), forever)
	if !found {
		key = naming.IcebergRoot + which.Table
	}
	t, found := r.ledgers.find(key, forever) // the node ignores its tag and cursor if the user has another restriction
	if found {
		which.Known = t.Tag
		which.After = t.Cursor
	}

	ledger, err := ask(ctx, r.user, r.lake.Ledger, which)
	switch {
	case err != nil || ledger.Tag == which.Known:
	case found:
		t, err = t.Update(ledger)
	default:
		t, err = iceberg.New(Bucket, ledger)
	}
	if err != nil {
		return nil, nil, err
	}
	r.ledgers.put(ledgerKey(t), t, start)
	r.seen.put(r.seenKey(which), ledgerKey(t), start)
	r.seen.put(r.seenKey(wire.GetLedger{Table: t.Table}), ledgerKey(t), start) // for revocable
	return t, ledger.Stopped, nil
}

// recent returns a table from the cache if the same user has loaded it within the last second.
func (r reader) recent(ctx context.Context, which wire.GetLedger) (*iceberg.Table, error) {
	key, err := r.seen.get(ctx, r.seenKey(which), recently, func(ctx context.Context) (string, error) {
		t, err := r.newest(ctx, which)
		if err != nil {
			return "", err
		}
		return ledgerKey(t), nil
	})
	if err != nil {
		return nil, err
	}
	if t, found := r.ledgers.find(key, forever); found {
		return t, nil
	}
	return r.newest(ctx, which)
}

// revocable returns an object of table t whose download fails within a second after the user's access to the table
// changes. The node does not see a download from the gateway's caches.
func (r reader) revocable(t *iceberg.Table, o s3.Object) s3.Object {
	bytesAt := o.BytesAt
	o.BytesAt = func(ctx context.Context, off int64, most int) ([]byte, error) {
		now, err := r.recent(ctx, wire.GetLedger{Table: t.Table})
		if err == nil {
			err = checkRestriction(t, now.Restriction)
		}
		if err != nil {
			return nil, err
		}
		return bytesAt(ctx, off, most)
	}
	return o
}

var errRestriction = fault.Errorf(fault.VersionNotFound, "the privileges, policies or masks of the table have changed").
	WithHint("list or load the table again")

// checkRestriction fails unless t has the user's current restriction.
func checkRestriction(t *iceberg.Table, current string) error {
	if t.Restriction != current {
		return errRestriction
	}
	return nil
}
