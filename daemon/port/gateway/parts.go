package gateway

import (
	"cmp"
	"context"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/port/gateway/iceberg"
	"github.com/tarnlake/tarn/daemon/port/gateway/s3"
	"github.com/tarnlake/tarn/format/files/part"
)

// place is a parsed S3 key or prefix, such as .csv/orders@42/…: file format, table, version and remaining path.
type place struct {
	tree    string // with its slash; "": Parquet
	format  part.Format
	table   string // "": the text ends before the slash after the table name
	version int64  // 0: the newest
	rest    string
}

func placeOf(key string) place {
	p := place{format: part.Parquet}
	for _, f := range part.Formats() {
		if tree := "." + string(f) + "/"; f != part.Parquet && strings.HasPrefix(key, tree) {
			p = place{tree: tree, format: f}
		}
	}
	if dir, rest, complete := strings.Cut(key[len(p.tree):], "/"); complete {
		p.table = dir // a key may have any character, and a table name has neither / nor @
		p.rest = rest
	}
	if table, number, _ := strings.Cut(p.table, "@"); isNumber(number) {
		p.table = table
		p.version, _ = strconv.ParseInt(number, 10, 64)
	}
	return p
}

var contentTypes = map[part.Format]string{
	part.Parquet: "application/vnd.apache.parquet",
	part.CSV:     "text/csv; charset=utf-8",
	part.NDJSON:  "application/x-ndjson",
	part.Arrow:   "application/vnd.apache.arrow.file",
}

// partObject returns a data file in table version v as an S3 object.
func (r reader) partObject(ctx context.Context, v *version, p *placedPart, format part.Format) (s3.Object, error) {
	files, err := v.files(format)
	if err != nil {
		return s3.Object{}, err
	}
	at := func(context.Context) expr.At { return expr.At{Table: v.info.ID, Version: v.info.Version} }
	f := lazyFile{
		files: files,
		lake:  r,
		cache: r.pieces,
		part:  part.Part{Key: p.key, Table: v.info.Name, Segment: p.segment, At: at, Restriction: v.info.Restriction},
	}
	o, err := f.object(ctx, contentTypes[format])
	return r.audited(v.info.ID, o), err
}

// openPart returns a table's data file as an S3 object. The file may belong to any retained version, because merges
// replace segments while engines work through a listing.
func (r reader) openPart(ctx context.Context, key string) (s3.Object, error) {
	at := placeOf(key)
	stem, isFile := strings.CutSuffix(at.rest, string(at.format))
	if at.table == "" || !isFile {
		return s3.Object{}, noSuchKey("the key does not name a table's data file")
	}

	for _, load := range []func(context.Context, wire.GetLedger) (*iceberg.Table, error){r.recent, r.newest} {
		t, err := load(ctx, wire.GetLedger{Name: at.table})
		if err != nil {
			return s3.Object{}, err
		}
		for _, c := range candidates(t, at) {
			v, err := r.version(ctx, t, c.version)
			if fault.IsCode(err, fault.VersionNotFound) {
				continue
			}
			if err != nil {
				return s3.Object{}, err
			}
			if p, found := v.parts.Get(stem); found {
				r.keepReplaced(t.Table, c.entry)
				o, err := r.partObject(ctx, v, p, at.format)
				return r.revocable(t, o), err
			}
		}
	}
	return s3.Object{}, noSuchKey("no retained version of table %q has this file", at.table)
}

// candidate is a table version that may contain a requested data file.
type candidate struct {
	version int64
	entry   wire.Entry
}

// candidates returns the table versions in which to look for a requested data file: for each state of its segment's
// deleted rows, the newest version with each schema.
func candidates(t *iceberg.Table, at place) (found []candidate) {
	const most = 8
	if at.version != 0 {
		return []candidate{{version: at.version}}
	}
	segment, ok := iceberg.ParseSegmentID(strings.TrimPrefix(path.Base(at.rest), "part-"))
	if !ok {
		return emptyVersions(t)
	}

	for _, e := range slices.Backward(t.EntriesOf(segment, segment)) {
		schema := 0
		for _, span := range slices.Backward(t.Kept) {
			last := min(span.Last, cmp.Or(e.Until, math.MaxInt64)-1)
			if last >= max(span.First, e.Since) && span.Schema != schema && len(found) < most {
				schema = span.Schema
				found = append(found, candidate{last, e})
			}
		}
	}
	return found
}

// emptyVersions returns the versions that may contain an empty table's placeholder file: the newest version, and the
// version before the first rows.
func emptyVersions(t *iceberg.Table) []candidate {
	first := t.Newest() + 1
	for _, e := range t.EntriesOf(0, math.MaxUint64) {
		first = min(first, e.Since)
	}
	return []candidate{{version: t.Newest()}, {version: first - 1}}
}
