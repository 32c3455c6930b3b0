package catalog

import (
	"bytes"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

func withStatement(id string, cmd Command) Command {
	cmd.Statement = id
	return cmd
}

// TestRepeatedStatement: a command with the id of an earlier statement changes nothing, also after a restart
// and after the table was dropped. Without the id it is another command.
func TestRepeatedStatement(t *testing.T) {
	w, _, _ := withTable(t)
	alter := Command{Change: &AlterTable{Name: "u", Drop: "price"}}
	for i, cmd := range []Command{createTable("u"), alter, dropTable("u")} {
		id := string(rune('a' + i))
		first := w.must(withStatement(id, cmd))
		s, err := DecodeState(bytes.NewReader(encoded(t, w.s)))
		if err != nil {
			t.Fatal(err)
		}
		w.s = s
		again := w.must(withStatement(id, cmd))
		if first.Duplicate || !again.Duplicate || again.Version != first.Version {
			t.Errorf("statement %s: first %+v, again %+v; want the same version", id, first, again)
		}
		if r := w.apply(withStatement("other", cmd)); r.Err == nil {
			t.Errorf("statement %s under another id had an effect twice", id)
		}
	}

	w.must(createTable("u"))
	w.must(withStatement("c", dropTable("u")))
	if _, err := w.s.Table("u"); err != nil {
		t.Errorf("a repeated DROP has dropped a newer table: %v", err)
	}
}

// TestCommitCreatesTable: a commit can create its table, under an id that was reserved before.
func TestCommitCreatesTable(t *testing.T) {
	w, e, old := withTable(t)
	create := &createTable("u").Change.(*CreateTable).CreateTable
	id := w.must(Command{Change: &ReserveTable{}}).Reserved
	future, err := w.s.FutureTable(*create, id)
	if err != nil || id == old.ID {
		t.Fatalf("table %d, %v; want an unused id", id, err)
	}

	commit := func(segment uint32, statement string) Command {
		cmd := commitOf(e, future, segment)
		cmd.Change.(*CommitSegments).Create = create
		cmd.Change.(*CommitSegments).Producers = []wire.BatchID{{Producer: statement, Seq: 1}}
		return cmd
	}
	if _, err := w.s.Table("u"); err == nil {
		t.Error("the table exists before its commit")
	}
	foreign := commit(1, "a")
	foreign.Change.(*CommitSegments).Table = id + 1
	w.refuse(foreign, fault.InvalidArgument)

	r := w.must(commit(1, "a"))
	if r.Table.Name != "u" || r.Table.ID != id || r.Version != 2 || r.Table.Commit.TotalRows != 10 {
		t.Errorf("got %+v; want table u with 10 rows", r.Table)
	}
	again := w.refuse(commit(2, "a"), fault.TableExists)
	if len(again.Duplicates) != 1 || again.Duplicates[0].Version != 2 {
		t.Errorf("the same statement again: %+v; want it as a duplicate", again.Duplicates)
	}
	if other := w.refuse(commit(3, "b"), fault.TableExists); len(other.Duplicates) != 0 {
		t.Errorf("another statement: %+v; want no duplicate", other.Duplicates)
	}

	replacing := *create
	replacing.Replace = true
	create = &replacing
	if again := w.refuse(commit(4, "a"), fault.TableExists); len(again.Duplicates) != 1 {
		t.Errorf("the same statement again, which replaces the table: %+v; want it as a duplicate", again.Duplicates)
	}
	id = w.must(Command{Change: &ReserveTable{}}).Reserved
	future, err = w.s.FutureTable(*create, id)
	if err != nil {
		t.Fatal(err)
	}
	if r := w.must(commit(5, "c")); r.Table.ID != id || r.Table.Commit.TotalRows != 10 ||
		len(w.s.TableStore.Dropped()) != 1 {
		t.Errorf("got %+v; want another table u, and the old one dropped", r.Table)
	}
}
