package iceberg

import (
	"maps"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
)

// Properties with a meaning in Tarn. Engines do not see the first three.
const (
	formatProperty  = wire.FormatProperty
	orderProperty   = "tarn.write-order" // the fields of the sort order in JSON, with Tarn's field ids
	idsProperty     = "tarn.field-ids"   // see numbering
	commentProperty = "comment"          // wire.TableOptions.Comment
	logProperty     = "write.metadata.previous-versions-max"
	refAgeProperty  = "history.expire.max-ref-age-ms" // the default lifetime of new tags
)

// defaultProperties choose position deletes, which the node can follow through merges. With the granularity "file",
// Spark would replace older delete files, and fail if a merge has removed them.
var defaultProperties = wire.Properties{
	"write.delete.mode":        "merge-on-read",
	"write.update.mode":        "merge-on-read",
	"write.merge.mode":         "merge-on-read",
	"write.delete.granularity": "partition",
}

func (t *Table) properties() wire.Properties {
	all := wire.Properties{}
	if t.format(t.current()) > 1 {
		maps.Copy(all, defaultProperties)
	}
	maps.Copy(all, t.Options.Properties)
	delete(all, formatProperty)
	delete(all, orderProperty)
	delete(all, idsProperty)
	delete(all, renumberedProperty)
	if t.Options.Comment != "" {
		all[commentProperty] = t.Options.Comment
	}
	return all
}

// format returns the format version of the metadata with the schema s. A table of version 1 has manifests of version 2,
// which have all the fields that readers use, so that its files keep their names when the node upgrades the table for
// its first delete file.
func (t *Table) format(s *Schema) int {
	if s.Format == 2 && t.Options.Properties[formatProperty] == "1" {
		return 1
	}
	return s.Format
}

// formatOf returns the lowest Schema.Format of a table.
func formatOf(p wire.Properties) int {
	if p[formatProperty] == "3" {
		return 3
	}
	return 2
}

// checkProperty rejects a property whose value would make every later commit fail.
func checkProperty(name, value string) error {
	switch name {
	case formatProperty:
		if value != "1" && value != "2" && value != "3" {
			return unsupported("format version %.20s; use 1, 2 or 3", value)
		}
	case idsProperty, renumberedProperty:
		return invalid("the property %s is reserved", name)
	case logProperty:
		if _, err := strconv.ParseInt(value, 10, 32); err != nil {
			return invalid("%s = %.20s; use an integer", name, value)
		}
	case wire.SnapshotAgeProperty, wire.SnapshotCountProperty, refAgeProperty:
		if n, err := strconv.ParseInt(value, 10, 64); err != nil || n < 0 {
			return invalid("%s = %.20s; use an integer of 0 or more", name, value)
		}
	case "write.format.default", "write.delete.format.default":
		if !strings.EqualFold(value, "parquet") && !strings.EqualFold(value, "avro") {
			return unsupported("%s = %.20s; use parquet or avro", name, value)
		}
	case "write.data.path", "write.metadata.path", "write.folder-storage.path", "write.object-storage.path":
		return unsupported("%s: files must be in the table's location", name)
	}
	return nil
}

// RootURL returns the URL below which all tables have their locations. It ends with a slash.
func RootURL(bucket string) string { return "s3://" + bucket + "/" + naming.IcebergRoot }

// CheckLocation rejects the location of a new table or namespace unless an engine has derived it from the catalog's
// own.
func CheckLocation(bucket, location string) error {
	if location != "" && !strings.HasPrefix(location, RootURL(bucket)) {
		return unsupported("the location %.300s, because it stores all tables on its own disks; omit the location",
			location)
	}
	return nil
}

func unsupported(format string, args ...any) error {
	return fault.Errorf(fault.Unsupported, "Tarn does not support "+format, args...)
}

func invalid(format string, args ...any) error {
	return fault.Errorf(fault.InvalidArgument, format, args...)
}
