package thrift

import (
	"fmt"

	"github.com/apache/thrift/lib/go/thrift"
)

// arrow-go recurses into the groups of a schema, stores the path of each column, and allocates lists by the lengths
// that a footer claims.
const (
	maxSchemaDepth    = 100 // a list takes two levels
	maxSchemaElements = 100_000
	maxPathBytes      = 16 << 20 // of all elements
)

// Ids of fields in a SchemaElement.
const (
	nameOfField     = 4
	childrenOfField = 5
)

// checkFooter reads a whole footer without keeping its values, and rejects a schema beyond the limits.
func checkFooter(footer []byte) error {
	t, _ := newFooterReader(footer)
	for id, kind := range t.fields() {
		if id == schemaOfFile && kind == thrift.LIST {
			t.checkSchema()
		} else {
			t.skipField(kind, fileLayout[id])
		}
	}
	if t.err != nil {
		return fmt.Errorf("the Parquet footer cannot be read: %v", t.err)
	}
	return nil
}

// schemaGroup is a group whose children are being read.
type schemaGroup struct {
	pathBytes    uint64
	childrenLeft int64
}

// checkSchema reads the elements of a schema, which are in depth-first order.
func (t *compactReader) checkSchema() {
	n := t.list()
	if n > maxSchemaElements {
		t.fail(fmt.Sprintf("its schema has more than %d fields", maxSchemaElements))
	}

	var open []schemaGroup
	allPaths := uint64(0)
	for ; n > 0 && t.err == nil; n-- {
		for len(open) > 0 && open[len(open)-1].childrenLeft == 0 {
			open = open[:len(open)-1]
		}
		pathBytes, children := t.schemaElement()
		if last := len(open) - 1; last >= 0 {
			open[last].childrenLeft--
			pathBytes += open[last].pathBytes + 1
		}
		open = append(open, schemaGroup{pathBytes, children})
		allPaths += pathBytes

		switch {
		case children < 0 || children >= int64(n):
			t.fail("a group has more children than the schema has fields")
		case len(open) > maxSchemaDepth:
			t.fail(fmt.Sprintf("its schema is nested more than %d levels deep", maxSchemaDepth))
		case allPaths > maxPathBytes:
			t.fail(fmt.Sprintf("the paths of its columns have more than %d MiB", maxPathBytes>>20))
		}
	}
}

// schemaElement reads a SchemaElement.
func (t *compactReader) schemaElement() (nameBytes uint64, children int64) {
	for id, kind := range t.fields() {
		switch {
		case id == nameOfField && kind == thrift.STRING:
			nameBytes = uint64(len(t.text()))
		case id == childrenOfField && kind == thrift.I32:
			children = int64(t.i32())
		default:
			t.skip(kind)
		}
	}
	return nameBytes, children
}
