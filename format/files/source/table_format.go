package source

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
)

// ErrTableFiles is in the errors for files that belong to a Delta, Hudi or Iceberg table.
var ErrTableFiles = errors.New("cannot be loaded as plain files")

// TableFormat is a format whose directory also has deleted, outdated and uncommitted rows. Only its log tells which
// rows are current.
type TableFormat struct {
	LogDir string // within the table's directory

	name    string
	logFile *regexp.Regexp // nil: LogDir alone identifies the format
	hint    func(dir string) string
}

const icebergHint = "load the metadata file that its catalog names as current: tarn ingest TABLE %s --create"

// TableFormats has the formats whose files all loaders refuse.
var TableFormats = []TableFormat{
	{
		LogDir: "_delta_log",
		name:   "Delta",
		hint: func(dir string) string {
			return fmt.Sprintf("read it with delta-rs, in Python: "+
				`lake.append("TABLE", deltalake.DeltaTable(%q).to_pyarrow_table(), create=True)`, dir)
		},
	},
	{
		LogDir: ".hoodie",
		name:   "Hudi",
		hint: func(dir string) string {
			return fmt.Sprintf("export it with Spark, and load the export: "+
				`spark.read.format("hudi").load(%q).write.parquet("export")`, dir)
		},
	},
	{
		LogDir: "metadata",
		name:   "Iceberg",
		logFile: regexp.MustCompile(`^((v\d+|\d{5,}-[0-9a-f-]+)(\.gz)?\.metadata\.json(\.gz)?|` +
			`version-hint\.text|snap-\d+-.*\.avro|[0-9a-f-]{36}-m\d+\.avro)$`),
		hint: func(dir string) string { // the highest version may belong to a failed commit
			return fmt.Sprintf(icebergHint, fault.ShellWord(dir+"/metadata/VERSION.metadata.json"))
		},
	},
}

// IsLogFile reports whether a path within LogDir identifies the format.
func (f TableFormat) IsLogFile(name string) bool {
	return f.logFile == nil || f.logFile.MatchString(name)
}

// Refuse returns the error for a load from the table in dir.
func (f TableFormat) Refuse(dir string) error {
	return fault.Errorf(fault.Unsupported, "the %s table %s %w, because they include deleted and outdated rows",
		f.name, dir, ErrTableFiles).
		WithHint("%s", f.hint(dir))
}

// plainDirs has the local directories that are known to be outside all tables.
type plainDirs map[string]bool

// checkFile rejects a file that is in the directory of a table, at any depth, or is a link to such a file.
func (plain plainDirs) checkFile(path string) error {
	if path == "-" {
		return nil
	}
	path, err := filepath.Abs(path)
	if err != nil {
		return fault.Errorf(fault.BadInput, "%w", err)
	}
	if err := plain.checkParents(path); err != nil {
		return err
	}
	if target, err := filepath.EvalSymlinks(path); err == nil { // a pipe has no target
		return plain.checkParents(target)
	}
	return nil
}

func (plain plainDirs) checkParents(path string) error {
	for dir := filepath.Dir(path); !plain[dir]; dir = filepath.Dir(dir) {
		if err := checkNoTableLog(dir); err != nil {
			return err
		}
		plain[dir] = true
	}
	return nil
}

// checkNoTableLog rejects the top directory of a table.
func checkNoTableLog(dir string) error {
	for _, f := range TableFormats {
		logDir := filepath.Join(dir, f.LogDir)
		if info, err := os.Stat(logDir); err != nil || !info.IsDir() {
			continue
		}
		entries, _ := os.ReadDir(logDir) // a private directory named metadata must not block all loads beside it
		var names []string
		for _, e := range entries {
			names = append(names, e.Name())
		}
		if f.logFile == nil || slices.ContainsFunc(names, f.IsLogFile) {
			return f.Refuse(dir)
		}
	}
	return nil
}

// IsIcebergMetadata reports whether a text begins like the metadata file of an Iceberg table.
func IsIcebergMetadata(head []byte) bool {
	if !bytes.Contains(head, []byte(`"last-column-id"`)) {
		return false
	}
	d := json.NewDecoder(bytes.NewReader(head))
	if first, _ := d.Token(); first != json.Delim('{') {
		return false
	}
	missing := map[json.Token]bool{"last-column-id": true, "last-updated-ms": true}
	for len(missing) > 0 && d.More() {
		key, err := d.Token()
		if err != nil || d.Decode(new(json.RawMessage)) != nil {
			return false
		}
		delete(missing, key)
	}
	return len(missing) == 0
}

func errIcebergMetadata(name string) error {
	return fault.Errorf(fault.Unsupported, "%s is the metadata of an Iceberg table, which %w", name, ErrTableFiles).
		WithHint(icebergHint, "VERSION.metadata.json")
}
