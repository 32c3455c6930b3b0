package iceberg

import (
	"cmp"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/icebergfile"
)

// CreateRequest is the body of createTable.
type CreateRequest struct {
	Name       string             `json:"name"`
	Location   string             `json:"location"`
	Schema     icebergfile.Schema `json:"schema"`
	Spec       icebergfile.Spec   `json:"partition-spec"`
	Order      sortOrder          `json:"write-order"`
	IsStaged   bool               `json:"stage-create"`
	Properties wire.Properties    `json:"properties"`
}

// Definition returns the change that creates the Tarn table.
func (r CreateRequest) Definition(bucket, name string) (wire.IcebergChange, error) {
	c, err := r.table(name)
	change := wire.IcebergChange{Name: name, Create: &c}
	for _, f := range r.Schema.Fields {
		if r.IsStaged || f.InitialDefault == nil {
			// a staged table has only its first schema, and no rows that need an initial default
			f.InitialDefault = f.WriteDefault
		}
		column, later, invalid := newColumn(f, formatOf(r.Properties))
		c.Fields = append(c.Fields, column)
		change.Alter = append(change.Alter, later...)
		err = cmp.Or(err, invalid)
	}
	return change, cmp.Or(err, CheckLocation(bucket, r.Location))
}

// table returns the table without its columns. The identifier fields become its primary key, and the leading columns of
// the sort order its sort key.
func (r CreateRequest) table(name string) (c wire.CreateTable, err error) {
	c.Name = name
	c.Options.PrimaryKey, err = r.Schema.PrimaryKey()
	if err == nil {
		c.PartitionBy, err = r.Spec.PartitionBy(&r.Schema)
	}

	changes := wire.PropertyChanges{commentProperty: nil}
	if err == nil {
		c.SortBy, changes[orderProperty], err = r.sortBy()
	}
	c.Options.Properties = r.Properties.With(changes)
	c.Options.Comment = r.Properties[commentProperty]
	for name, value := range r.Properties {
		err = cmp.Or(err, checkProperty(name, value))
	}
	return c, err
}

func (r CreateRequest) columnIndex(name string) int {
	return slices.IndexFunc(r.Schema.Fields, func(f icebergfile.Field) bool { return f.Name == name })
}
