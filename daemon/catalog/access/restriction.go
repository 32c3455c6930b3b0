package access

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// RestrictionID identifies the caller's restriction on a table; see wire.TableInfo.Restriction. It differs between
// clusters and after a recovery, which reuses ids, so that file names need no hash of the hidden rows.
func RestrictionID(ctx context.Context, view *catalog.State, t *catalog.Snapshot) string {
	return Of(ctx, view, t).RestrictionID(fmt.Sprint(t.ID, t.Created.UnixNano(), " ", view.Recovery().ID))
}

// CheckRestriction rejects a read for a file that was listed under another restriction than the caller's current one.
// Otherwise the rows would be cached under the wrong name.
func CheckRestriction(ctx context.Context, view *catalog.State, t *catalog.Snapshot, id string) error {
	if id == RestrictionID(ctx, view, t) {
		return nil
	}
	return fault.Errorf(fault.VersionNotFound,
		"the privileges, policies or masks of table %q have changed since its files were listed", t.Name).
		WithHint("list the table again")
}

// RowIDKey returns the key that encrypts a table's row ids for restricted callers. It is the same on all nodes, and
// changes with the gossip key, from which it is derived.
func RowIDKey(view *catalog.State, t *catalog.Snapshot) *[32]byte {
	mac := hmac.New(sha256.New, clusterSecret(view))
	fmt.Fprint(mac, "row ids of table ", t.ID)
	return (*[32]byte)(mac.Sum(nil))
}

// clusterSecret returns a key that all nodes share. It is nil on a node without logins.
func clusterSecret(view *catalog.State) []byte {
	if keys := view.Trust().GossipKeys; len(keys) > 0 {
		return keys[0]
	}
	return nil
}
