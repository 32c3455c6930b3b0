package catalog

import (
	"cmp"
	"hash/fnv"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
)

// object is a table, view or schema with its OID.
type object struct {
	oid    int64
	kind   string // as in pg_class: r for a table, v for a view and m for a materialized view; n for a schema
	schema string
	name   string // without the schema
	info   wire.TableInfo

	// The OIDs of a table's indexes, and of its checks and foreign keys, by name. A key has the OID of its index.
	indexOIDs, constraintOIDs map[string]int64

	sequence     *wire.SequenceInfo // of the kind S
	firstDefault int64              // the OID of the first column's default; those of the others follow it
}

// newObjects returns the cluster's tables, views and schemas with their PostgreSQL OIDs.
func newObjects(all wire.TableList) []object {
	var found []object
	schemas := slices.Clone(all.Schemas)
	for _, info := range slices.Concat(all.Tables, all.Views) {
		if info.Parent != "" { // a dump with it could not be restored into Tarn; the login warns pg_dump
			continue
		}
		o := object{kind: "r", info: info}
		o.schema, o.name = wire.SplitName(info.Name)
		if o.schema == "" {
			o.schema = "public"
		}
		if info.View != nil {
			o.kind = "v"
		}
		if info.Kind == wire.KindMaterializedView {
			o.kind = "m"
		}
		found = append(found, o)
	}
	for _, q := range all.Sequences {
		found = append(found, sequenceObject(q))
	}
	slices.Sort(schemas)
	for _, name := range slices.Compact(schemas) {
		found = append(found, object{kind: "n", name: name, info: wire.TableInfo{ID: "schema " + name}})
	}
	number(found)
	return append(found, object{oid: 2200, kind: "n", name: wire.Public})
}

// firstOID is the first OID that PostgreSQL does not reserve.
const firstOID = 16384

// number assigns each table, view and schema an OID. It is a hash of the object's id, so it is the same in all sessions
// and on all nodes.
func number(all []object) {
	slices.SortFunc(all, func(a, b object) int { return cmp.Compare(a.info.ID, b.info.ID) })
	next := oids{}.next
	nextDefault := int64(firstOID + 1<<30)
	for i, o := range all {
		all[i].firstDefault = nextDefault
		nextDefault += int64(len(o.info.Schema.Fields))
		all[i].oid = next(o.info.ID)
		all[i].indexOIDs = map[string]int64{}
		for _, name := range o.info.IndexNames() {
			all[i].indexOIDs[name] = next(o.info.ID + " index " + name)
		}
		all[i].constraintOIDs = map[string]int64{}
		for _, check := range o.info.Options.Checks {
			all[i].constraintOIDs[check.Name] = next(o.info.ID + " constraint " + check.Name)
		}
		for _, k := range o.info.Options.ForeignKeys {
			all[i].constraintOIDs[k.Name] = next(o.info.ID + " constraint " + k.Name)
		}
	}
}

// oids is a set of assigned OIDs.
type oids map[int64]bool

// next assigns the first free OID from the hash of an id.
func (taken oids) next(id string) int64 {
	h := fnv.New32a()
	_, _ = h.Write([]byte(id)) // never fails
	n := firstOID + int64(h.Sum32()>>1)%(1<<30)
	for taken[n] {
		n++
	}
	taken[n] = true
	return n
}
