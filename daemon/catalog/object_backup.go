package catalog

import (
	"encoding/json"
	"fmt"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// SavedObject is an Object in the manifest of a backup. Its JSON is part of the vault format.
type SavedObject struct {
	wire.ObjectSummary
	Value json.RawMessage `json:"value,omitempty"` // only for BackupValue
}

// Inventory lists the objects that a cluster had at a backup, including those that cannot be restored.
type Inventory []SavedObject

func (o Object) summary() wire.ObjectSummary {
	return wire.ObjectSummary{Kind: o.Kind.Name, Name: o.Name, Table: o.TableName(), Detail: o.Detail}
}

// InventoryOf returns the inventory for a backup of a state.
func InventoryOf(s *State) (all Inventory, err error) {
	for o := range s.Objects() {
		if o.IsInternal {
			continue
		}
		saved := SavedObject{ObjectSummary: o.summary()}
		if o.Kind.Backup == BackupValue {
			saved.Value, err = json.Marshal(o.Value)
			if err != nil {
				return nil, fmt.Errorf("encode %s: %w", o, err)
			}
		}
		all = append(all, saved)
	}
	return all, nil
}

// Of returns the objects that belong to a table, as if the table had the name as.
func (all Inventory) Of(table, as string) (found Inventory) {
	for _, o := range all {
		if o.Table == table {
			o.Table = as
			found = append(found, o)
		}
	}
	return found
}

// MissingIn returns the objects that a state lacks, or has with another definition. It compares the outcome of a
// restore instead of relying on the rules of the kinds, so no omission is silent.
func (all Inventory) MissingIn(s *State) (missing Inventory) {
	seen := map[wire.ObjectSummary]bool{}
	for o := range s.Objects() {
		if !o.IsInternal {
			seen[o.summary()] = true
		}
	}
	for _, o := range all {
		if !seen[o.ObjectSummary] {
			seen[o.ObjectSummary] = true // many dropped tables can have one name
			missing = append(missing, SavedObject{ObjectSummary: o.ObjectSummary})
		}
	}
	return missing
}

// NotRestoredIn is MissingIn with the reason for each object.
func (all Inventory) NotRestoredIn(s *State) (report []wire.NotRestored) {
	for _, o := range all.MissingIn(s) {
		reason := "this version of Tarn does not know the kind"
		if k := ObjectKindNamed(o.Kind); k != nil {
			reason = k.NotRestored
		}
		report = append(report, wire.NotRestored{ObjectSummary: o.ObjectSummary, Reason: reason})
	}
	return report
}

// restoreTo restores the objects of all kinds with BackupValue.
func (all Inventory) restoreTo(s *State) error {
	values := map[string][]json.RawMessage{}
	for _, o := range all {
		values[o.Kind] = append(values[o.Kind], o.Value)
	}
	for _, k := range objectKinds {
		if k.Backup != BackupValue {
			continue
		}
		if err := k.restore(s, values[k.Name]); err != nil {
			return fault.Errorf(fault.InvalidArgument, "a %s of the backup cannot be restored: %w", k.Name, err)
		}
	}
	return nil
}

// restoreWith returns an ObjectKind.restore that decodes the values.
func restoreWith[T any](restore func(*State, []T) error) func(*State, []json.RawMessage) error {
	return func(s *State, texts []json.RawMessage) error {
		var values []T
		for _, text := range texts {
			v, err := decodeValue[T](text)
			if err != nil {
				return err
			}
			values = append(values, v)
		}
		return restore(s, values)
	}
}
