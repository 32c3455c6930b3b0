package scan

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/quota"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// ArchivedError reports that a query needs rows that are archived in vaults. Its code is ARCHIVED.
type ArchivedError struct {
	Table    catalog.TableID
	Segments []*catalog.Segment // archived segments that the query needs, in table order
	err      *fault.Error
}

// Error names the partitions, their size and the command that restores them.
func (e *ArchivedError) Error() string { return e.err.Error() }

// Unwrap returns the error with its code.
func (e *ArchivedError) Unwrap() error { return e.err }

// checkConvertible rejects a query that needs the earlier values of a feed or a diff in a type to which they do not
// convert. They would read as null.
func (p *Plan) checkConvertible() error {
	var hint string
	switch {
	case p.q.Except != (expr.At{}):
		hint = "compare versions that have the same type, or read each version with AS OF VERSION"
	case p.snap.Traits().KeepsSchemas:
		hint = "omit the column, or select later changes with SINCE VERSION; " +
			"tarn changes prints each change with its own types"
	default:
		return nil
	}
	for _, in := range p.inputs {
		isUnconvertible := func(seg *catalog.Segment) bool { return p.snap.IsUnconvertible(seg.SchemaID, in.field.ID) }
		if in.field.Origin != 0 && slices.ContainsFunc(p.segments, isUnconvertible) {
			return fault.Errorf(fault.SchemaMismatch, "table %q has rows from before column %q got the type %s",
				p.snap.Name, in.field.Name, schema.TypeText(in.field.Type)).
				WithHint("%s", hint)
		}
	}
	return nil
}

// checkArchived rejects a query that needs archived rows, or skips these rows if SkipArchived is set.
func (p *Plan) checkArchived() error {
	var needed []*catalog.Segment
	onDisks := int64(0)
	left := make([]*catalog.Segment, 0, len(p.segments))
	for _, seg := range p.segments {
		if seg.IsArchived() && (p.opts.SkipArchived || !p.answeredBy(seg)) {
			needed = append(needed, seg)
			continue
		}
		onDisks += seg.LiveRows()
		left = append(left, seg)
	}
	anyRows := p.takesAnyRows() && onDisks >= p.window()
	switch {
	case len(needed) == 0:
	case p.opts.SkipArchived || anyRows:
		p.segments = left
	default:
		return &ArchivedError{p.snap.ID, needed, p.archivedError(needed)}
	}
	return nil
}

func (p *Plan) archivedError(needed []*catalog.Segment) *fault.Error {
	bytes := int64(0)
	var partitions, vaults []string
	for _, seg := range needed {
		bytes += seg.Archived.Bytes
		if text := p.snap.PartitionText(seg.Partition); text != "" && !slices.Contains(partitions, text) {
			partitions = append(partitions, text)
		}
		for _, v := range seg.Archived.Vaults {
			if !slices.Contains(vaults, v) {
				vaults = append(vaults, v)
			}
		}
	}

	slices.Sort(partitions)
	what := "rows"
	if len(partitions) > 0 {
		what = firstOf(partitions, 3)
	}
	where := ""
	if p.q.Where != nil {
		where = fmt.Sprintf(" --where %q", p.q.Where.String())
	}
	return fault.Errorf(fault.Archived, "%s of table %q are archived: %s in vault %s",
		what, p.snap.Name, quota.SizeText(bytes), strings.Join(vaults, " and ")).
		WithHint("restore them: tarn tier restore %s%s --for 7d; or skip them: --archived=skip",
			fault.ShellWord(p.snap.Name), where)
}

// firstOf formats a truncated list, as in "a, b and 7 more".
func firstOf(texts []string, most int) string {
	if len(texts) <= most {
		return strings.Join(texts, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(texts[:most], ", "), len(texts)-most)
}

// zones looks up a column's zone map by field id, and reports whether it is known.
type zones func(field int32) (index.Zone, bool)

// pruneBy returns whether no row, some rows or all rows of a segment may match, by zone maps
// and its hash bucket.
func (p *Plan) pruneBy(seg *catalog.Segment, z zones) index.Verdict {
	return index.Prune(p.inBuckets(p.pred, seg), z)
}

// catalogZones returns the catalog's zone maps for seg. A column that was added after the segment was written is null
// in all rows.
func (p *Plan) catalogZones(seg *catalog.Segment) zones {
	return func(field int32) (index.Zone, bool) {
		if field == 0 || eval.IsPathField(field) { // 0 is a row id
			return index.Zone{}, false
		}
		if s := p.snap.Schemas[seg.SchemaID]; s != nil && s.ByID(field) < 0 && field != mvcc.LoadField {
			return index.Zone{Rows: seg.Rows, Nulls: seg.Rows}, !p.snap.IsUnconvertible(seg.SchemaID, field)
		}
		z, ok := seg.Zones.Of(field)
		if !ok && field == mvcc.LoadField && seg.IsArchived() { // unlike bounds, its entry has a zone for each column
			return index.Zone{Rows: seg.Rows, Nulls: seg.Rows}, true
		}
		return p.older[seg.SchemaID].zone(field, z), ok
	}
}

// partitionZones returns the zone maps of the partition columns only. They are within the
// bounds of the partition, because a segment has rows of one partition.
func (p *Plan) partitionZones(seg *catalog.Segment) zones {
	all := p.catalogZones(seg)
	return func(field int32) (index.Zone, bool) {
		if !slices.ContainsFunc(p.snap.PartitionBy, func(t schema.Transform) bool { return t.FieldID == field }) {
			return index.Zone{}, false
		}
		return all(field)
	}
}

// inBuckets specializes a filter for a segment of a hash-partitioned table: it drops the = and IN values that hash to
// other partitions. The result has the same meaning for the segment's rows.
func (p *Plan) inBuckets(pred *index.Pred, seg *catalog.Segment) *index.Pred {
	if pred == nil ||
		!slices.ContainsFunc(p.snap.PartitionBy, func(t schema.Transform) bool { return t.Kind == schema.Bucket }) {
		return pred
	}
	if pred.Op == index.Eq || pred.Op == index.In {
		return p.inBucket(pred, seg)
	}
	if len(pred.Args) == 0 {
		return pred
	}
	c := *pred
	c.Args = make([]*index.Pred, len(pred.Args))
	for i, a := range pred.Args {
		c.Args[i] = p.inBuckets(a, seg)
	}
	return &c
}

// inBucket drops the values from an = or IN predicate that hash to another partition than the segment's.
func (p *Plan) inBucket(leaf *index.Pred, seg *catalog.Segment) *index.Pred {
	for i, t := range p.snap.PartitionBy {
		if t.Kind != schema.Bucket || t.FieldID != leaf.Field || i >= len(seg.Partition) {
			continue
		}
		keys := slices.DeleteFunc(slices.Clone(leaf.Keys), func(key []byte) bool {
			bucket, ok := p.bucketOf(t, key)
			return ok && bucket != seg.Partition[i]
		})
		leaf = &index.Pred{Op: index.In, Field: leaf.Field, Keys: keys}
	}
	return leaf
}

// bucketOf returns the hash partition for a column value, given as an index key.
func (p *Plan) bucketOf(t schema.Transform, key []byte) (schema.PartitionValue, bool) {
	i := p.snap.Schema.ByID(t.FieldID)
	if i < 0 {
		return schema.PartitionValue{}, false
	}
	v, ok := eval.VecOfKeys(p.snap.Schema.Fields[i].Type, [][]byte{bytes.Clone(key)})
	if !ok {
		return schema.PartitionValue{}, false
	}
	n := schema.NewNumbering(t)
	if _, err := n.Codes(v.Array()); err != nil {
		return schema.PartitionValue{}, false
	}
	return n.Values()[0], true
}

// A column may have had a different type when a segment was written. If its index keys are unchanged (schema.Widens),
// the segment is used as it is. Otherwise, for example after a change from int32 to decimal(12,2),
//
//   - blocks are decoded, and their values are converted (Plan.convertColumn);
//   - zone maps are converted, or have no bounds if the order has changed;
//   - the column's indexes are not used, because their keys differ.
//
// A merge rewrites the segment with the new type.

// olderTypes maps the field id of a column whose type has changed to its type history, from the segment's type to the
// current type.
type olderTypes map[int32][]arrow.DataType

// findOlderTypes records in p.older the columns whose types have changed since the segments were written.
func (p *Plan) findOlderTypes(tree *mvcc.Tree) {
	segments := tree.All()
	if tree.Children() != nil {
		segments = slices.Values(tree.Bounds())
	}
	for seg := range segments {
		if _, known := p.older[seg.SchemaID]; known {
			continue
		}
		if p.older == nil {
			p.older = map[int]olderTypes{}
		}
		p.older[seg.SchemaID] = p.olderTypesOf(seg.SchemaID)
	}
}

func (p *Plan) olderTypesOf(schemaID int) olderTypes {
	var older olderTypes
	for _, in := range p.inputs {
		types := p.snap.TypesSince(schemaID, in.field.ID)
		if !hasOtherKeys(types, in.field.Type) {
			continue
		}
		if older == nil {
			older = olderTypes{}
		}
		older[in.field.ID] = types
	}
	return older
}

// hasOtherKeys reports whether the index keys of a column with this type history differ from the keys of its current
// type. Stored float16 keys may come from Arrow's own conversion, which is wrong below 2^-14.
func hasOtherKeys(types []arrow.DataType, now arrow.DataType) bool {
	return len(types) > 0 && (types[0].ID() == arrow.FLOAT16 || (!schema.Widens(types[0], now) && len(types) > 1))
}

// hasDetour reports whether a column has had a third type between the stored one and the current one. Even if these two
// are equal, the stored values may then be outdated: a struct field that was dropped and added again is null.
func (o olderTypes) hasDetour(field int32) bool { return len(o[field]) > 2 }

// zone converts an older segment's zone map to the column's current type.
func (o olderTypes) zone(field int32, z index.Zone) index.Zone {
	types, ok := o[field]
	if !ok {
		return z
	}
	converted, _ := index.ConvertZone(z, types...) // without bounds after an error
	return converted
}

// indexed returns the filter without its conditions on paths, and on columns whose type has changed, because the
// segment's indexes cannot answer them.
func (o olderTypes) indexed(pred *index.Pred) *index.Pred {
	return index.WithoutFields(pred, func(field int32) bool { return eval.IsPathField(field) || o[field] != nil })
}

// zonesOf returns a reader for the zone maps of a segment, positioned at a block.
func (p *Plan) zonesOf(seg *catalog.Segment, r *format.Reader, block int) blockZones {
	return blockZones{r: r, inputs: p.inputs, older: p.older[seg.SchemaID], block: block}
}
