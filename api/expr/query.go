package expr

import (
	"time"
	"unicode"
	"unicode/utf8"
)

// Query is a query over one table. `tarn query` parses it, a Flight ticket contains it, and the scan executes
// it.
type Query struct {
	Table   string  `json:"table"`
	At      At      `json:"at,omitzero"`
	Select  []Item  `json:"select,omitempty"` // empty: every column
	Where   *Expr   `json:"where,omitempty"`
	GroupBy []*Expr `json:"group_by,omitempty"`
	Having  *Expr   `json:"having,omitempty"`
	OrderBy []Order `json:"order_by,omitempty"`
	Limit   *int64  `json:"limit,omitempty"`
	Offset  int64   `json:"offset,omitempty"`

	// Joins are the small sides that Lookup and Match read, by name.
	Joins map[string]Join `json:"joins,omitempty"`

	// TimeZone is the session's IANA time zone, which decides days and hours; "": UTC.
	TimeZone string `json:"time_zone,omitempty"`

	// ExactDecimals leaves a query to DuckDB if an implicit cast to a decimal may round; see wire.Statement.
	ExactDecimals bool `json:"exact_decimals,omitempty"`

	// Now is the value of now(). If it is zero, the node that plans the query sets it.
	Now time.Time `json:"now,omitzero"`

	// SQL is set for an SQL statement, whose result has the types that DuckDB returns (schema.SQLType). Other queries
	// return columns in their stored types.
	SQL bool `json:"sql,omitempty"`

	// Subquery is set if another query reads the result. Its schema then tells HUGEINT from DECIMAL(38,0); see
	// transport.HugeintKey.
	Subquery bool `json:"subquery,omitempty"`

	// Except, if set, is another version of the same table. Rows that both versions store at the same position of the
	// same segment are excluded. The remaining rows were added, deleted or moved by a merge between the two versions.
	Except At `json:"except,omitzero"`

	// Segments, unless it is nil, restricts the scan to these segments, so an empty list reads no rows. The mount uses
	// it to present one segment as one file. A segment that is not part of the snapshot is an error.
	Segments []string `json:"segments,omitzero"`

	// IsPart says that a node has listed Segments for this version, so that only a purge can have removed one. See
	// wire.ScanPart.
	IsPart bool `json:"is_part,omitempty"`

	// Blocks, if set, restricts the scan to a block range of the only segment in Segments. The query must have no
	// aggregates.
	Blocks *Blocks `json:"blocks,omitempty"`

	// OnlyRows, if set, has the numbers of the rows that are needed from each block of Blocks. It is ignored for a
	// restricted caller, who must not learn the positions of hidden rows.
	OnlyRows []uint16 `json:"only_rows,omitempty"`

	// Take, if set, restricts the result to some rows, by segment id and block number. Segments must list these
	// segments. See wire.BlockCounts.
	Take map[string]map[int]Ranks `json:"take,omitempty"`

	// Sample, if set, is the share of the vectors that are read, which are chosen at random. The query must only select
	// and filter, and its caller must have no row policy or mask.
	Sample float64 `json:"sample,omitempty"`

	// Files applies if Table is a URL.
	Files Files `json:"files,omitzero"`

	// Stored, if set, is a schema id. The query then reads all rows of the only segment in Segments, including deleted
	// rows, with the columns of that schema. The segment may belong to any retained version. Iceberg data files are
	// read this way, because they must never change.
	Stored int `json:"stored,omitempty"`

	// Restriction is set by the node that plans the query, from the caller's rights. A client's value is ignored.
	Restriction *Restriction `json:"restriction,omitempty"`

	// RestrictionID, if set, must be the caller's current wire.TableInfo.Restriction. Files are read this way, because
	// they are cached by name. Policies and masks then cannot call now().
	RestrictionID *string `json:"restriction_id,omitempty"`
}

// Files says how a query reads the files at a URL.
type Files struct {
	Options map[string]string `json:"options,omitempty"` // of read_csv or read_parquet

	// Filter lets the node skip files and row groups in which no row passes it. Other rows that fail it are returned.
	Filter *Expr `json:"filter,omitempty"`

	// CountsOnly lets the node return nulls instead of the values.
	CountsOnly bool `json:"counts_only,omitempty"`
}

// Join is the small side of a join. It travels with the query, so that all nodes join the same rows.
type Join struct {
	Rows []byte `json:"rows"`           // as written by wire.EncodeBatch
	Keys int    `json:"keys"`           // number of key columns, which come first
	Semi bool   `json:"semi,omitempty"` // only Match reads it; otherwise the keys must be unique
}

// Blocks is the block range [First, End) of a segment. A block has 65,536 rows.
type Blocks struct {
	First int `json:"first"`
	End   int `json:"end"`
}

// Ranks selects among the result rows of a block, which are numbered from 0. Bit i of Bits, least significant first,
// stands for rank First+i.
type Ranks struct {
	First int    `json:"first"`
	Bits  []byte `json:"bits"`
}

// End returns an upper bound, exclusive, of the selected ranks.
func (r Ranks) End() int { return r.First + 8*len(r.Bits) }

// Has reports whether a rank is selected.
func (r Ranks) Has(rank int) bool {
	i := uint(rank - r.First)
	return i/8 < uint(len(r.Bits)) && r.Bits[i/8]>>(i%8)&1 == 1
}

// Item is one output column. If As and Name are empty, the output is named after the source column or the text of the
// expression.
type Item struct {
	Expr *Expr  `json:"expr"`
	As   string `json:"as,omitempty"`
	Name string `json:"name,omitempty"` // used if As is empty; unlike As, other clauses cannot refer to it
}

// Order is one ORDER BY key. Its expression may name an output column, give its 1-based position as a number literal,
// or be any expression over the input. Nulls come last unless NullsFirst.
type Order struct {
	Expr       *Expr `json:"expr"`
	Desc       bool  `json:"desc,omitempty"`
	NullsFirst bool  `json:"nulls_first,omitempty"`
}

// At selects a snapshot by version number, time or version name. The zero value selects the newest version.
type At struct {
	Version int64     `json:"version,omitempty"`
	Time    time.Time `json:"time,omitzero"`
	Name    string    `json:"name,omitempty"` // see wire.NameVersion

	// Since, if set, restricts a change feed to the changes after this version of its table. It is an error if any of
	// them has expired.
	Since int64 `json:"since,omitempty"`

	// Schema, if set, restricts a change feed to the changes that were recorded with this schema of the feed, and reads
	// them with its columns.
	Schema int `json:"schema,omitempty"`

	// Source, if set, reads an additive materialized view as of this version of the table that it is computed from,
	// whatever Version is.
	Source int64 `json:"source,omitempty"`

	// Table, if set, pins the table by id, in case its name is reused by another table. If empty, the table is found by
	// name.
	Table string `json:"table,omitempty"`
}

// IsPinned reports whether a version is given, by number, time or name.
func (a At) IsPinned() bool { return a.Version != 0 || !a.Time.IsZero() || a.Name != "" }

// IsVersionName reports whether a text can only mean a named version, because it begins with a letter.
func IsVersionName(text string) bool {
	first, _ := utf8.DecodeRuneInString(text)
	return unicode.IsLetter(first)
}
