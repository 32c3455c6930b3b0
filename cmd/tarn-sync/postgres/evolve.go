package postgres

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/tarnlake/tarn/api/fault"
)

// The log has no DDL. It describes a table only by names and types, and only before a changed row. So the catalog is
// compared with the definition that the lake has. The catalog is ahead of the log: a difference is followed once the
// log reaches it, if the rows in between can be assigned to columns without doubt.

// checkFollowable returns why the changes from one definition to a later definition need a new copy, or nil.
func checkFollowable(old, now *relation) error {
	switch {
	case now.OID != old.OID:
		return errors.New("it was replaced by another table")
	case now.table(false).Problem() != nil:
		return errors.New(fault.FromError(now.table(false).Problem()).Message)
	case now.Published != old.Published || now.Published == "":
		return errors.New("it was removed from the publication, or the publication was altered")
	case !slices.Equal(now.Key, old.Key):
		return errors.New("its key has changed")
	}
	for _, p := range old.Partitions {
		if !now.hasPartition(p) {
			return fmt.Errorf("the partition %s was truncated, rewritten, detached or dropped", p.Name)
		}
	}

	kept := 0
	isAltered := now.Attributes != old.Attributes
	for _, a := range now.Columns {
		i := old.index(a.Number)
		if i < 0 {
			continue
		}
		kept++
		isAltered = isAltered || a.Version != old.Columns[i].Version
		if !old.Columns[i].keepsValuesAs(a) {
			return fmt.Errorf("the type of column %q has changed", a.Name)
		}
	}
	added := len(now.Columns) - kept
	switch {
	case now.File != old.File && isAltered:
		return errors.New("it was altered and rewritten, which may have changed any value")
	case now.Attributes-old.Attributes != added, added > 0 && kept < len(old.Columns):
		return errors.New("columns were both added and dropped, and the log does not tell them apart")
	}
	return nil
}

// index returns the position in Columns of an attribute number, or -1.
func (r *relation) index(number int) int {
	return slices.IndexFunc(r.Columns, func(a attribute) bool { return a.Number == number })
}

// partition returns the partition with an OID, or nil.
func (r *relation) partition(oid uint32) *partition {
	if i, found := slices.BinarySearchFunc(r.Partitions, oid, func(p partition, oid uint32) int {
		return cmp.Compare(p.OID, oid)
	}); found {
		return &r.Partitions[i]
	}
	return nil
}

// hasPartition reports whether a partition still has the same rows, apart from the changes in the log.
func (r *relation) hasPartition(p partition) bool {
	now := r.partition(p.OID)
	return now != nil && now.File == p.File && now.Attached == p.Attached
}

// keepsValuesAs reports whether the stored values have the same text after a change of the column without a rewrite.
func (a attribute) keepsValuesAs(b attribute) bool {
	isText := func(oid uint32) bool { return oid == pgtype.TextOID || oid == pgtype.VarcharOID }
	for oid, label := range a.Labels {
		if b.Labels[oid] != label {
			return false
		}
	}
	return (a.Base == b.Base || (isText(a.Base) && isText(b.Base))) && a.Dimensions == b.Dimensions &&
		a.Fields == b.Fields
}

// hasLabel reports whether an enum column has the labels in a cell.
func (a attribute) hasLabel(cell []byte) bool {
	values := [][]byte{cell}
	if a.Dimensions > 0 {
		values, _ = splitArray(cell, ',') // the conversion rejects an array that is not a list
	}
	return !slices.ContainsFunc(values, func(value []byte) bool {
		for _, label := range a.Labels {
			if label == string(value) {
				return false
			}
		}
		return value != nil
	})
}

// isDescribedBy reports whether the log's description has the same columns.
func (r *relation) isDescribedBy(m *pglogrepl.RelationMessage) bool {
	return slices.EqualFunc(r.Columns, m.Columns, func(a attribute, c *pglogrepl.RelationMessageColumn) bool {
		return a.Name == c.Name && a.Type == c.DataType && a.Modifier == c.TypeModifier
	})
}

// between returns the definition for rows with n columns, on the followable way from old to now, or nil if it is in
// doubt. Renamed and widened columns keep their places, so they may be followed early.
func between(old, now *relation, n int) *relation {
	switch {
	case n == len(now.Columns):
		return now
	case n == len(old.Columns) && n > len(now.Columns):
		return old
	case n < len(old.Columns) || n > len(now.Columns):
		return nil
	}
	some := *now
	some.Columns = now.Columns[:n]
	some.Attributes -= len(now.Columns) - n
	return &some
}

// hasIdentityIn reports whether the old rows in the log have the cells that identify a row.
func (r *relation) hasIdentityIn(m *pglogrepl.RelationMessage) bool {
	for i, a := range r.Columns {
		if (r.Key == nil || slices.Contains(r.Key, a.Number)) && m.Columns[i].Flags&1 == 0 {
			return false
		}
	}
	return true
}
