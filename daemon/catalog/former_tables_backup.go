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

	restored := make([]formerTable, len(all))
	for i, o := range all {
		if o.Name == "" || o.value.Version < 1 || o.value.Version > math.MaxInt64/2 {
			return fault.Errorf(fault.InvalidArgument, "a former table of the backup has no valid name or version")
		}
		id := r.Namespace.TableID(o.value.CurrentName)
		restored[i] = formerTable{Name: o.Name, Table: id, Version: o.value.Version}
	}

	if r.isSecondSite() && len(restored) > 0 { // the primary's list includes that of its previous backup
		r.TableStore.formerTables = nil
	}
	r.TableStore.addFormerTables(restored)
	return nil
}
