package tabledef

import (
	"fmt"
	"hash/fnv"

	"github.com/tarnlake/tarn/daemon/catalog/base"
)

// A purge must find the copies of a table's rows, and must not touch an unrelated table that has taken a name. So the
// catalog records ids: clone sources, the originals of restored tables, the parents of dropped companions, and the
// inputs of materialized views.

// Original identifies a table in a backup from which another table was copied. Its JSON is part of the disk format.
type Original struct {
	Cluster string       `json:"cluster"`
	Table   base.TableID `json:"table"`
	Vault   string       `json:"vault,omitempty"` // name or location

	// Provenance has the ids of Cluster, because the related tables may be restored later, or never.
	Provenance Provenance `json:"provenance,omitzero"`
}

// IDsIn translates table ids of the original's cluster for a purge in a cluster. A table of another cluster gets a
// negative id, so that it links its copies as a table that is gone does.
func (o Original) IDsIn(cluster string, ids ...base.TableID) (translated []base.TableID) {
	if o.Cluster == cluster {
		return ids
	}
	for _, id := range ids {
		h := fnv.New64a()
		fmt.Fprintln(h, id, o.Cluster)
		translated = append(translated, ^base.TableID(h.Sum64()>>1))
	}
	return translated
}

// Provenance lists the tables of the same cluster from which a table has rows. Its JSON is part of the disk format and
// of the vault format.
type Provenance struct {
	Parent   base.TableID   `json:"parent,omitempty"`   // see Snapshot.Parent
	Sources  []base.TableID `json:"sources,omitempty"`  // clone ancestry
	Replaces []base.TableID `json:"replaces,omitempty"` // see TableStore.Predecessors

	// Inputs has the tables that a materialized view has ever read, sorted, or the parent of a dropped companion.
	Inputs []base.TableID `json:"inputs,omitempty"`

	FormerNames []string `json:"former_names,omitempty"` // distinct, oldest first
	SourceNames []string `json:"source_names,omitempty"` // the names that Sources have had; they outlast those tables

	// ViewHashes identifies the definitions of the ordinary views that a materialized view has ever read. It is sorted.
	ViewHashes []uint64 `json:"view_hashes,omitempty"`
}
