package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
)

// families is a workload on parents with a unique name, and on their children. Its statements take no care, so only the
// constraints prevent duplicates and orphans.
type families struct {
	*isolationTest
	begun atomic.Int64
}

// childTables has the options of each table's foreign key.
var childTables = [][2]string{
	{"cascading", "ON DELETE CASCADE"},
	{"restricting", "ON DELETE RESTRICT"},
	{"nulling", "ON DELETE SET NULL"},
	{"deferring", "DEFERRABLE INITIALLY DEFERRED"},
}

// familyChanges are the statements of the workload. $a and $b are ids or names.
var familyChanges = []string{
	"INSERT INTO parents VALUES ($a, $b)",
	"INSERT INTO parents VALUES ($a, $b) ON CONFLICT DO NOTHING",
	"INSERT INTO parents VALUES ($a, $b) ON CONFLICT (id) DO UPDATE SET name = excluded.name",
	"UPDATE parents SET name = $b WHERE id = $a",
	"DELETE FROM parents WHERE id = $a",
	"DELETE FROM parents WHERE name = $a",
	"INSERT INTO $child VALUES ($a)",
	"INSERT INTO $child SELECT id FROM parents WHERE id IN ($a, $b)",
	"UPDATE $child SET parent = $b WHERE parent = $a",
	"DELETE FROM $child WHERE parent IN ($a, $b)",
}

func newFamilies(w *isolationTest) *families {
	tables := []string{"parents (id BIGINT PRIMARY KEY, name BIGINT UNIQUE)"}
	for _, child := range childTables {
		tables = append(tables, child[0]+" (parent BIGINT REFERENCES parents (id) "+child[1]+")")
	}
	w.addWorkload("families", tables...)
	return &families{isolationTest: w}
}

func (f *families) transact(ctx context.Context, s session) error {
	begun := f.begun.Add(1)
	change := func() error {
		_, err := execute(ctx, s, strings.NewReplacer(
			"$a", fmt.Sprint(contendedID(begun)), "$b", fmt.Sprint(contendedID(begun)),
			"$child", pick(childTables...)[0],
		).Replace(pick(familyChanges...)))
		return err
	}
	changeInSavepoint := func() error {
		_, err := f.inSavepoint(ctx, s, change)
		return err
	}

	level := pick(allLevels...)
	_, err := f.isolationTest.transact(ctx, s, "families", level, func() error {
		if level == autocommit {
			return change()
		}
		for range 1 + rand.N(3) {
			if err := pick(change, changeInSavepoint)(); err != nil {
				return err
			}
		}
		return nil
	})
	return err
}

// auditRecent finds violations that a later statement would remove.
func (f *families) auditRecent(ctx context.Context, s session) error {
	return f.audit(ctx, s, contendedID(f.begun.Load())-50)
}

// audit checks a snapshot of the rows from an id on. It compares the rows itself, because a planner may trust the
// constraints. The error is that of a read; a violation fails the test.
func (f *families) audit(ctx context.Context, s session, from int64) error {
	if _, err := s.run(ctx, "BEGIN"); err != nil {
		return err
	}
	defer rollBack(s)

	parents, err := execute(ctx, s, fmt.Sprint("SELECT id, name FROM parents WHERE id >= ", from))
	if err != nil {
		return err
	}
	ids, names := map[string]bool{}, map[string]bool{}
	for _, row := range parents {
		if ids[row[0]] || names[row[1]] {
			f.t.Errorf("the id or the name of the parent %v is doubled", row)
		}
		ids[row[0]] = true
		names[row[1]] = true
	}

	for _, child := range childTables {
		rows, err := execute(ctx, s, fmt.Sprintf("SELECT parent FROM %s WHERE parent >= %d", child[0], from))
		if err != nil {
			return err
		}
		for _, row := range rows {
			if !ids[row[0]] {
				f.t.Errorf("%s has an orphan of the parent %s", child[0], row[0])
			}
		}
	}
	f.count("families audited")
	return nil
}
