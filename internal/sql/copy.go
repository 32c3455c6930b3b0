package sql

import (
	"maps"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Copy is COPY between a table or query and files in a bucket. Exactly one of Table and Query is set.
type Copy struct {
	Table   string // the target of COPY … FROM
	Query   string // the source of COPY … TO
	URL     string
	Options map[string]string // by name in lower case; an option without a value is "true"
}

// DropCopyJob is DROP COPY JOB [IF EXISTS] 'url' ON table.
type DropCopyJob struct {
	Table    string
	URL      string
	IfExists bool
}

func (d *definitionLowerer) copyFiles(x *syntax.CopyFiles) *Change {
	c := &Change{Copy: &Copy{URL: x.URL.Text, Options: maps.Clone(x.Options)}}
	switch {
	case x.Table == nil:
		c.Copy.Query = x.Query.Text.String() // it is parsed when it runs
	case x.IsInput:
		in, name := d.qualifiedName(RelationName, x.Table)
		c.Copy.Table = naming.JoinName(in, name)
		c.Schema = in
	default:
		c.Copy.Query = syntax.Format(selectColumns(d.tableName(x.Table), d.names(x.Columns)))
	}

	if !naming.IsURL(x.URL.Text) {
		d.failAt(x.URL.Span, unsupported("COPY without an s3:// URL").WithHint("%s", instead["COPY"]))
	}
	return c
}

// selectColumns returns the query for some columns of a table, or for all if names is nil.
func selectColumns(table string, names []string) *syntax.Query {
	s := syntax.SelectAll(syntax.NewTable(wire.SplitName(table)))
	if names != nil {
		s.Items = nil
	}
	for _, name := range names {
		s.Items = append(s.Items, &syntax.SelectItem{X: quotedColumn(name)})
	}
	return syntax.NewQuery(s)
}
