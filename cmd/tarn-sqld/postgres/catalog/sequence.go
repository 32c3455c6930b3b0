package catalog

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

func sequenceObject(q wire.SequenceInfo) object {
	in, name := wire.SplitName(q.Name)
	info := wire.TableInfo{ID: q.ID, Name: q.Name, Rows: 1}
	return object{kind: "S", schema: cmp.Or(in, wire.Public), name: name, info: info, sequence: &q}
}

var sequenceTypes = map[int]int64{16: value.Int2, 32: value.Int4, 64: value.Int8}

// sequenceTable has the definitions and counters of sequences. relid and num are the owning column, or 0.
func (d *definer) sequenceTable() duck.Table {
	tables := map[string]object{}
	for _, o := range d.objects {
		if o.kind == "r" {
			tables[o.info.Name] = o
		}
	}

	var rows [][]any
	for _, o := range d.objects {
		q := o.sequence
		if q == nil {
			continue
		}
		counter := cmp.Or(q.Counter, &wire.SequenceCounter{})
		owner := tables[q.Table]
		rows = append(rows, []any{
			o.oid, q.ID, identifier(o.schema) + "." + identifier(o.name), sequenceTypes[q.Bits], int64(q.Bits),
			q.Start, q.Increment, q.Min, q.Max, q.Cache, q.Cycle,
			counter.Last, counter.IsCalled, owner.oid, owner.position(q.Column), q.Column, q.IsIdentity,
		})
	}
	names := []string{
		"seqrelid", "id", "qualified", "seqtypid", "bits",
		"seqstart", "seqincrement", "seqmin", "seqmax", "seqcache", "seqcycle",
		"last", "is_called", "relid", "num", "column_name", "is_identity",
	}
	types := []arrow.DataType{
		integers, texts, texts, integers, integers,
		integers, integers, integers, integers, integers, bools,
		integers, bools, integers, integers, texts, bools,
	}
	return tableOf(names, types, rows)
}

// columnNameTable has the columns of tables for pg_get_serial_sequence. Unlike tarn_columns, it binds no views.
func (d *definer) columnNameTable() duck.Table {
	var rows [][]any
	for _, o := range d.objects {
		if o.kind != "r" {
			continue
		}
		for _, f := range o.info.Schema.Fields {
			rows = append(rows, []any{o.oid, f.Name})
		}
	}
	return tableOf([]string{"relid", "name"}, []arrow.DataType{integers, texts}, rows)
}

// sequenceDefaultTable pairs the OIDs of defaults and their sequences. By them, pg_dump sets the default of a serial
// column after it has created the sequence.
func (d *definer) sequenceDefaultTable() duck.Table {
	oids := map[string]int64{}
	for _, o := range d.objects {
		oids[o.info.ID] = o.oid
	}
	var rows [][]any
	for _, o := range d.objects {
		for i, f := range o.info.Schema.Fields {
			if f.HasSequence() && f.Default.Identity == "" {
				rows = append(rows, []any{o.firstDefault + int64(i), oids[f.Default.Sequence]})
			}
		}
	}
	return tableOf([]string{"objid", "refobjid"}, []arrow.DataType{integers, integers}, rows)
}

// columnDefault returns a column's default as pg_get_expr does, or "".
func (d *definer) columnDefault(f schema.Field) string {
	if !f.HasSequence() {
		return portableDefault(f)
	}
	parsed, _ := sql.ParseDefault(f.Default.SQL) // it has no name if the sequence was dropped
	if f.Default.Identity != "" || parsed.Sequence == "" {
		return ""
	}

	in, name := wire.SplitName(parsed.Sequence)
	in = cmp.Or(in, wire.Public)
	text := identifier(name)
	if path := d.session.Settings["search_path"]; !strings.Contains(path, in) ||
		!slices.Contains(SearchPath(path), in) {
		text = identifier(in) + "." + text
	}
	return "nextval(" + syntax.QuoteText(text) + "::regclass)"
}

// identityLetters has the values of pg_attribute.attidentity.
var identityLetters = map[schema.Generated]string{schema.GeneratedAlways: "a", schema.GeneratedByDefault: "d"}

// describeIdentity adds an identity to a row of information_schema.columns.
func (d *definer) describeIdentity(row namedRow, identity schema.Default) {
	row["is_identity"] = "YES"
	row["identity_generation"] = string(identity.Identity)
	for _, o := range d.objects {
		if q := o.sequence; q != nil && q.ID == identity.Sequence {
			row["identity_start"] = strconv.FormatInt(q.Start, 10)
			row["identity_increment"] = strconv.FormatInt(q.Increment, 10)
			row["identity_minimum"] = strconv.FormatInt(q.Min, 10)
			row["identity_maximum"] = strconv.FormatInt(q.Max, 10)
			row["identity_cycle"] = yesOrNo(q.Cycle)
		}
	}
}
