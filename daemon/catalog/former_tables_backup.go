package catalog

import (
	"math"

	"github.com/tarnlake/tarn/api/fault"
)

func init() {
	declare(ObjectKind{
		Name:        "former table",
		Backup:      BackupValue,
		NotRestored: "the cluster has its own list of former tables",
		Purge:       PurgeSearch,
		Dump:        DumpIgnores,
		fields:      []string{"TableStore.formerTables"},
		list:        listFormerTables,
		restore:     restoreIn(afterTables, restoreFormerTables),
	})
}

// savedFormerTable is a formerTable in a backup.
type savedFormerTable struct {
	Version Version `json:"version"`

	// CurrentName identifies the table, whose id is another after a restore. It is "" for a dropped table.
	CurrentName string `json:"current_name,omitempty"`
}

// listFormerTables assigns each entry to the table that has the name now, so that a restore of only that table has it.
func listFormerTables(s *State) []Object {
	return describeEach(s.TableStore.formerTables, func(f formerTable) Object {
		saved := savedFormerTable{Version: f.Version}
		if t, exists := s.TableStore.tables.Get(f.Table); exists {
			saved.CurrentName = t.name
		}

		o := Object{Name: f.Name, Value: f.Name, IsInternal: true, saved: saved}
		id := s.Namespace.TableID(f.Name)
		if successor, exists := s.TableStore.tables.Get(id); exists {
			o.Table = successor.newest
		}
		return o
	})
}

func restoreFormerTables(r *restoration, all []decodedObject[savedFormerTable]) error {
	if r.IsOwn {
		return nil
	}

	// A restore leaves the cluster's own tables alone, whose readers have never seen the backup's numbers.
	isCopied := map[TableID]bool{}
	for _, id := range r.tables {
		isCopied[id] = true
	}
	isUnrelated := func(id TableID) bool { return id != 0 && !isCopied[id] && !r.isSecondSite() }

	var restored []formerTable
	for _, o := range all {
		if o.Name == "" || o.value.Version < 1 || o.value.Version > math.MaxInt64/2 {
			return fault.Errorf(fault.InvalidArgument, "a former table of the backup has no valid name or version")
		}
		if isUnrelated(r.Namespace.TableID(o.Name)) {
			continue
		}
		f := formerTable{Name: o.Name, Version: o.value.Version}
		if id := r.Namespace.TableID(o.value.CurrentName); !isUnrelated(id) {
			f.Table = id
		}
		restored = append(restored, f)
	}

	if r.isSecondSite() && len(restored) > 0 { // the primary's list includes that of its previous backup
		r.TableStore.formerTables = nil
	}
	r.TableStore.addFormerTables(restored)
	if !r.isSecondSite() { // a standby does it at its promotion
		r.reserveFreeNames(restored)
	}
	return nil
}
