package copy

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/load"
)

// scanOptions are the options of read_csv and read_parquet: those of COPY … FROM that say how to read a file.
type scanOptions struct{ loadOptions }

// duckDBOptions maps the names of DuckDB's options to those of COPY.
var duckDBOptions = map[string]string{
	"dateformat":        "date_format",
	"delim":             "delimiter",
	"hive_partitioning": "hive",
	"nullstr":           "null",
	"null_padding":      "pad",
	"sep":               "delimiter",
}

func parseScanOptions(given map[string]string) (scanOptions, error) {
	renamed := map[string]string{}
	for name, value := range given {
		renamed[cmp.Or(duckDBOptions[name], name)] = value
	}
	switch strings.ToLower(renamed["filename"]) { // DuckDB also takes a boolean
	case "true":
		renamed["filename"] = "filename"
	case "false":
		delete(renamed, "filename")
	}

	if strings.Contains(renamed["columns"], "=") {
		return scanOptions{}, fault.Errorf(fault.InvalidArgument, "the option columns takes a list of names").
			WithHint("give names and types with: rename = {'column1': 'id'}, types = {'id': 'BIGINT'}")
	}

	o := scanOptions{loadOptions{isHive: true}}
	o.Source.CSV.KeepEmptyRows = true // a query has no warning to say that it has skipped them
	setters := o.setters()
	maps.DeleteFunc(setters, func(name string, _ setter) bool { return !isScanOption(name) })
	setters["union_by_name"] = boolean(func(bool) {}) // columns are always matched by name
	if err := setOptions("a query of files", renamed, setters); err != nil {
		return o, err
	}
	o.Source.Types = o.NewTable.Types
	o.Source.AsWritten = o.Source.DateFormat == "" && o.Source.DecimalSeparator == 0
	return o, checkCSVOptions(o.Source.Format, renamed)
}

func isScanOption(name string) bool {
	isNamed := func(o load.Option) bool { return optionName(o.Name) == name }
	ofLoads := slices.ContainsFunc(slices.Concat(load.SharedOptions, load.DialectOptions), isNamed)
	return name == "format" || name == "hive" || name == "epoch_unit" || (ofLoads && name != allowMissingColumns)
}

// roots returns the folders below which names such as country=IT become columns.
func (o scanOptions) roots(at location) []string {
	if !o.isHive {
		return nil
	}
	return at.roots()
}
