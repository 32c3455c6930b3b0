package source

import (
	"bytes"
	"path"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
)

// unsupportedFormat is an unsupported file format, with a command that converts it. FILE and TABLE in the command are
// replaced by the user's arguments.
type unsupportedFormat struct{ prefix, what, command string }

// The magic string of DuckDB is not at the start of a file.
const (
	duckDBMark   = "DUCK"
	duckDBMarkAt = 8
)

var unsupportedFormats = []unsupportedFormat{
	{"\x04\x22\x4d\x18", "is compressed with lz4", "lz4 -dc FILE | tarn ingest TABLE -"},
	{"7z\xbc\xaf\x27\x1c", "is a 7z archive", "7z x -so FILE | tarn ingest TABLE -"},
	{"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", "is an old or encrypted Excel workbook", toCSV},
	{
		"\x89HDF\r\n", "is an HDF5 file",
		`python3 -c 'import sys, pandas; pandas.read_hdf(sys.argv[1]).to_parquet("out.parquet")' FILE`,
	},
	{
		"SQLite format 3\x00", "is an SQLite database",
		"sqlite3 -csv -header FILE 'SELECT * FROM …' | tarn ingest TABLE - --header",
	},
	{
		"ORC", "is an ORC file",
		`python3 -c 'import sys; from pyarrow import orc, parquet; ` +
			`parquet.write_table(orc.read_table(sys.argv[1]), "out.parquet")' FILE`,
	},
}

var duckDBDatabase = unsupportedFormat{
	what:    "is a DuckDB database",
	command: `duckdb FILE "EXPORT DATABASE 'out' (FORMAT parquet)"`,
}

const toCSV = "save it as CSV, or: soffice --headless --convert-to csv FILE"

// refuseUnsupported returns an error if head is the start of a file in a known but unsupported format.
func refuseUnsupported(name string, head []byte) error {
	// Text may contain DUCK or begin with ORC, but has no zero byte.
	hasZero := bytes.IndexByte(head, 0) >= 0
	if hasZero && len(head) > duckDBMarkAt && bytes.HasPrefix(head[duckDBMarkAt:], []byte(duckDBMark)) {
		return duckDBDatabase.refuse(name)
	}
	for _, f := range unsupportedFormats {
		if bytes.HasPrefix(head, []byte(f.prefix)) && (f.prefix != "ORC" || hasZero) {
			return f.refuse(name)
		}
	}
	return nil
}

func (f unsupportedFormat) refuse(name string) error {
	return fault.Errorf(fault.Unsupported, "%s: %s, which Tarn does not read", name, f.what).
		WithHint("%s", f.commandFor(name))
}

// commandFor returns the conversion command for an input name.
func (f unsupportedFormat) commandFor(name string) string {
	extension := path.Ext(name)
	switch {
	case name == stdinName:
		return f.command
	case slices.Contains(packedExtensions, extension):
		return "decompress the file; then " + f.commandFor(strings.TrimSuffix(name, extension))
	case strings.ContainsAny(name, " '\"&;()$"):
		name = "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
	}
	return strings.ReplaceAll(f.command, "FILE", name)
}
