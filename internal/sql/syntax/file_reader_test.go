package syntax

import (
	"slices"
	"testing"
)

func TestFileReaderNamesItsURL(t *testing.T) {
	tree, err := First(`FROM READ_CSV('s3://a/b  c', sep := '''', "null" => ['', 'x'], types = {a: 'INT'}) f`).Parse()
	if err != nil {
		t.Fatal(err)
	}
	want := []ReaderOption{{"sep", "'"}, {"null", "\nx"}, {"types", "a=INT"}}
	for _, tree := range []Stmt{tree, First(Format(tree)).Tree()} {
		tables := Tables(tree)
		if len(tables) != 1 || tables[0].Name() != "s3://a/b  c" || !slices.Equal(tables[0].Reader.Options, want) {
			t.Errorf("%s has the tables %+v", Format(tree), tables)
		}
	}
}
