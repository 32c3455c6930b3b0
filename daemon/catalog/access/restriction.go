package access

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/fault"
)

// RestrictionID identifies the caller's restriction on a table; see wire.TableInfo.Restriction. It differs between clusters and after
// a recovery, which reuses ids, so that file names need no hash of the hidden rows.
func RestrictionID(ctx context.Context, view *catalog.State, t *catalog.Snapshot) string {
	return Of(ctx, view, t).RestrictionID(fmt.Sprint(t.ID, t.Created.UnixNano(), " ", view.Recovery().ID))
}

// CheckRestriction rejects a read for a file that was listed under another restriction than the caller's current one. Otherwise the
// rows would be cached under the wrong name.
func CheckRestriction(ctx context.Context, view *catalog.State, t *catalog.Snapshot, id string) error {
	if id == RestrictionID(ctx, view, t) {
		return nil
	}
	return fault.Errorf(fault.VersionNotFound, "the privileges, policies or masks of table %q have changed since its files were listed", t.Name).
		WithHint("list the table again")
}

// RowIDKey returns the key that encrypts a table's row ids for restricted callers. It is the same on all nodes, and changes with the
// gossip key, from which it is derived.
func RowIDKey(view *catalog.State, t *catalog.Snapshot) *[32]byte {
	var secret []byte
	if keys := view.Trust().GossipKeys; len(keys) > 0 {
		secret = keys[0]
	}
	mac := hmac.New(sha256.New, secret)
	fmt.Fprint(mac, "row ids of table ", t.ID)
	return (*[32]byte)(mac.Sum(nil))
}

// RecheckRead rejects a running read of table t if its caller no longer has the rows, columns and values of the access before. A
// dropped table passes.
func RecheckRead(ctx context.Context, view *catalog.State, t *catalog.Snapshot, before rights.Access) error {
	now, err := view.TableByID(t.ID)
	if err != nil {
		return nil
	}
	if a := Of(ctx, view, now); a.ReadsAll() || a.HasSome(wire.Select) && a.RestrictionID("") == before.RestrictionID("") {
		return nil
	}
	return rights.Denied("the privileges of %s on table %q have changed during the query", before.Who.User, t.Name).WithHint("run the query again")
}
