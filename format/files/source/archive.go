package source

import (
	"archive/zip"
	"bufio"
	"bytes"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
)

// unsupportedFormat is an unsupported file format, with a command that converts it. FILE and TABLE in the command are
// replaced by the user's arguments.
type unsupportedFormat struct{ prefix, what, command string }

// Magic strings that are not at the start of a file, and their offsets.
const (
	duckDBMark   = "DUCK"
	duckDBMarkAt = 8
	tarMark      = "ustar"
	tarMarkAt    = 257
)

var unsupportedFormats = []unsupportedFormat{
	{"\xfd7zXZ\x00", "is compressed with xz", "xz -dc FILE | tarn ingest TABLE -"},
	{"\x04\x22\x4d\x18", "is compressed with lz4", "lz4 -dc FILE | tarn ingest TABLE -"},
	{"7z\xbc\xaf\x27\x1c", "is a 7z archive", "7z x -so FILE | tarn ingest TABLE -"},
	{"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", "is an Excel workbook", toCSV},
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

// The unsupported formats that no prefix identifies.
var (
	tarArchive = unsupportedFormat{
		what:    "is a tar archive",
		command: "unpack it and ingest its files, or, for a single file: tar -xOf FILE | tarn ingest TABLE -",
	}
	duckDBDatabase = unsupportedFormat{
		what:    "is a DuckDB database",
		command: `duckdb FILE "EXPORT DATABASE 'out' (FORMAT parquet)"`,
	}
)

const toCSV = "save it as CSV, or: soffice --headless --convert-to csv FILE"

// refuseUnsupported returns an error if head is the start of a file in a known but unsupported format.
func refuseUnsupported(name string, head []byte) error {
	if len(head) > tarMarkAt && bytes.HasPrefix(head[tarMarkAt:], []byte(tarMark)) {
		return tarArchive.refuse(name)
	}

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
	case slices.Contains([]string{".gz", ".zst", ".bz2"}, extension) && !strings.HasSuffix(name, ".tar"+extension):
		return "decompress the file; then " + f.commandFor(strings.TrimSuffix(name, extension))
	case strings.ContainsAny(name, " '\"&;()$"):
		name = "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
	}
	return strings.ReplaceAll(f.command, "FILE", name)
}

func isZip(head []byte) bool {
	return bytes.HasPrefix(head, []byte("PK\x03\x04")) || bytes.HasPrefix(head, []byte("PK\x05\x06"))
}

// openZip switches the input to a zip archive's only file, and returns that file's name.
func (in *inputStream) openZip() (string, error) {
	at, size, err := in.randomAccess()
	if err != nil {
		return "", err
	}

	limit := in.memory.limit(math.MaxInt, perHeaderByte)
	directory := &limitedReaderAt{at, limit}
	z, err := zip.NewReader(directory, size)
	if directory.bytesLeft < 0 {
		return "", errExceeds("the zip directory", limit)
	}
	directory.bytesLeft = math.MaxInt
	if err != nil {
		return "", fault.Errorf(fault.BadInput, "%s: the zip archive is damaged or incomplete: %w", in.name, err).
			WithHint("download or copy the file again; unzip -t %s shows the damage", in.name)
	}

	member, err := onlyMember(in.name, z.File)
	if err != nil {
		return "", err
	}
	r, err := member.Open()
	if err != nil {
		return "", fault.Errorf(fault.Unsupported, "%s: %s: %w", in.name, member.Name, err).WithHint("unzip it first")
	}
	in.onClose = append(in.onClose, r.Close)
	in.head = bufio.NewReaderSize(decompressedReader{r, "zip", in}, 64<<10)
	in.at = nil
	return member.Name, nil
}

// onlyMember returns the only file with data in an archive, or an error.
func onlyMember(name string, all []*zip.File) (*zip.File, error) {
	files := slices.DeleteFunc(slices.Clone(all), func(f *zip.File) bool {
		isHidden := strings.HasPrefix(f.Name, "__MACOSX/") || strings.HasPrefix(path.Base(f.Name), ".")
		return isHidden || f.FileInfo().IsDir()
	})
	has := func(name string) bool {
		return slices.ContainsFunc(files, func(f *zip.File) bool { return f.Name == name })
	}
	switch {
	case has("xl/workbook.xml") || has("xl/workbook.bin"):
		return nil, unsupportedFormat{what: "is an Excel workbook", command: toCSV}.refuse(name)
	case has("content.xml"):
		return nil, unsupportedFormat{what: "is an OpenDocument spreadsheet", command: toCSV}.refuse(name)
	case len(files) == 0:
		return nil, fault.Errorf(fault.BadInput, "%s: there is no file in this archive", name)
	case len(files) > 1:
		return nil, fault.Errorf(fault.Unsupported,
			"%s: has %d files, such as %s and %s; only archives with a single file are supported",
			name, len(files), files[0].Name, files[1].Name).
			WithHint("unzip it and ingest the files, or extract one file: unzip -p %s '%s' | tarn ingest TABLE -",
				name, files[0].Name)
	case files[0].Flags&1 != 0:
		return nil, fault.Errorf(fault.Unsupported, "%s: is encrypted", name).
			WithHint("unzip -p %s | tarn ingest TABLE -", name)
	}
	return files[0], nil
}
