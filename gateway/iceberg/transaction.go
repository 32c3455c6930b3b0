package iceberg

import (
	"cmp"
	"sort"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
)

// A transaction that commits the versions 5 to 7 is one snapshot: it has the id 7 and the parent 4, and adds the files of all three
// versions. Each file keeps its own version as its sequence number.

// transactionOf returns the versions that were committed together with a version.
func (t *Table) transactionOf(version int64) wire.VersionRange {
	all := t.Transactions
	if i := sort.Search(len(all), func(i int) bool { return all[i].Last >= version }); i < len(all) && all[i].First <= version {
		return all[i]
	}
	return wire.VersionRange{First: version, Last: version}
}

func (t *Table) isSnapshot(version int64) bool { return t.transactionOf(version).Last == version }

// snapshotSchema is SchemaAt, but also rejects a version in the middle of a transaction.
func (t *Table) snapshotSchema(version int64) (*Schema, error) {
	if !t.isSnapshot(version) {
		return nil, fault.Errorf(fault.VersionNotFound, "version %d of table %q has only a part of a transaction's changes", version, t.Name).
			WithHint("use version %d, which has all of them, or a version before the transaction", t.transactionOf(version).Last)
	}
	return t.SchemaAt(version)
}

// operations maps Tarn's commit operations to Iceberg's. The default is "overwrite".
var operations = map[string]string{"append": "append", "undrop": "append", "merge": "replace", "delete": "delete"}

// summary returns the summary of a transaction's snapshot, given its listed commits and their totals.
func (t *Table) summary(commits []wire.Commit, counts []totals) summaryJSON {
	last := counts[len(counts)-1]
	s := summaryJSON{Operation: t.operation(commits), Files: last.files, Rows: last.rows, DeleteFiles: last.deleteFiles, Deleted: last.deleted}
	for _, n := range counts {
		s.AddedFiles += n.addedFiles
		s.AddedRows += n.addedRows
	}
	return s
}

// operation returns the common Iceberg operation of a transaction's listed commits, or else "overwrite".
func (t *Table) operation(commits []wire.Commit) (common string) {
	if commits[0].Version != t.transactionOf(commits[0].Version).First { // the first operations are unknown
		return "overwrite"
	}
	for _, c := range commits {
		switch own := operations[c.Operation]; {
		case c.Operation == "alter" || c.Operation == "create":
		case own == "" || own != cmp.Or(common, own) || own == "delete" && t.Restriction != "": // a restricted delete replaces data files
			return "overwrite"
		default:
			common = own
		}
	}
	return cmp.Or(common, "append")
}
