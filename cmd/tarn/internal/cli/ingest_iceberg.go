package cli

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/icebergfile"
	"github.com/tarnlake/tarn/format/files/source"
)

// icebergFlags name the Iceberg catalog from which "tarn ingest" reads a table.
type icebergFlags struct {
	catalog    string
	properties []string
}

func (f *icebergFlags) register(flags *pflag.FlagSet) {
	flags.StringVar(&f.catalog, "iceberg-catalog", "",
		"`URL` Iceberg REST catalog to read from; FILE is then one of its tables, as NAMESPACE.TABLE")
	flags.StringArrayVar(&f.properties, "iceberg-property", nil,
		"`NAME=VALUE` property of that catalog or of S3, such as warehouse, token, credential or s3.endpoint; "+
			"a VALUE of env:VARIABLE is read from the environment; may be repeated")
}

// fileFlags have no effect on an Iceberg table.
var fileFlags = []string{
	"key", "format", "hive", "header", "skip", "delimiter", "quote", "escape", "comment", "pad", "null", "encoding",
}

// isSource reports whether the arguments name an Iceberg table instead of files.
func (f *icebergFlags) isSource(names []string) bool {
	return f.catalog != "" || f.properties != nil || (len(names) == 1 && icebergfile.IsMetadataFile(names[0]))
}

// table returns the table that the arguments name.
func (f *icebergFlags) table(ctx context.Context, flags *pflag.FlagSet, names []string) (*source.Table, error) {
	if i := slices.IndexFunc(fileFlags, flags.Changed); i >= 0 {
		return nil, fault.Errorf(fault.InvalidArgument, "--%s is only for files, not for an Iceberg table",
			fileFlags[i])
	}
	if len(names) != 1 {
		return nil, fault.Errorf(fault.InvalidArgument,
			"an Iceberg source is exactly one metadata file, or one table of --iceberg-catalog").
			WithHint("tarn ingest TABLE NAMESPACE.TABLE --iceberg-catalog URL")
	}

	properties := map[string]string{}
	for _, text := range f.properties {
		name, value, ok := strings.Cut(text, "=")
		if !ok || !slices.Contains(icebergfile.CatalogProperties, name) {
			return nil, fault.Errorf(fault.InvalidArgument,
				"--iceberg-property: want NAME=VALUE with one of the names %s",
				strings.Join(icebergfile.CatalogProperties, ", "))
		}
		if variable, is := strings.CutPrefix(value, "env:"); is {
			value, ok = os.LookupEnv(variable)
			if !ok {
				return nil, fault.Errorf(fault.InvalidArgument,
					"--iceberg-property %s: the environment variable %s is not set", name, variable)
			}
		}
		properties[name] = value
	}
	if f.catalog == "" {
		return icebergfile.LoadFile(ctx, names[0], properties)
	}
	return icebergfile.LoadTable(ctx, f.catalog, properties, names[0])
}
