package ingest

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// A table with a primary key has each key at most once, in every version. So all new rows take the same way:
//
//  1. The node looks for their keys in the newest version of the table. Changes of one table wait for each other here.
//  2. The mode of the request says what happens with a row that has the key: wire.ModeUpsert replaces it,
//     wire.ModeDelete deletes it, and for all others it is an error.
//  3. The commit names that version. If another node has added rows since, the catalog rejects it.
//  4. Then the node looks at the segments of these rows, too, and commits again.

// modeOf returns the write mode, such as upsert, or "" for a plain insert.
func modeOf(put wire.Put) string {
	if put.Mode == wire.ModeLoad || put.Mode == wire.ModeAppend || put.Mode == wire.ModeDeleteRows {
		return ""
	}
	return put.Mode
}

// checkMode rejects a mode that needs a primary key if the table has none.
func checkMode(t *catalog.Snapshot, mode string) error {
	if (mode != wire.ModeUpsert && mode != wire.ModeDelete) || len(t.Options.PrimaryKey) > 0 {
		return nil
	}
	return fault.Errorf(fault.InvalidArgument, "table %q has no primary key, which mode %q requires", t.Name, mode).
		WithHint("tarn table alter %s set primary-key=COL,…", fault.ShellWord(t.Name))
}

// keyBytes is the memory per appended row for the primary key lookup. An append reserves twice its size, so each key
// gets twice this amount.
const keyBytes = 24
