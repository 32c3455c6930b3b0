package console

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/load"
)

// formOptions are the flags of "tarn ingest" that the form for a load offers. It has its own fields for the types.
var formOptions = append([]load.Option{
	{
		Name:   "evolve",
		Usage:  "add columns and widen inferred types to fit the file",
		IsBool: true,
		Set: func(o *load.Options, _ string) error {
			o.Evolve = true
			return nil
		},
	},
	{
		Name:  "header",
		Usage: "CSV: true if the first row has the names of the columns, false if not (default: detected)",
		Set: func(o *load.Options, value string) error {
			hasHeader, err := strconv.ParseBool(value)
			if err != nil {
				return errors.New("want true or false")
			}
			o.Source.CSV.Header = &hasHeader
			return nil
		},
	},
	{
		Name:  "delimiter",
		Usage: `CSV: the character between fields, or \t (default: detected)`,
		Set: func(o *load.Options, value string) error {
			value = strings.ReplaceAll(value, `\t`, "\t")
			if len(value) != 1 {
				return errors.New("want one ASCII character")
			}
			o.Source.CSV.Delimiter = rune(value[0])
			return nil
		},
	},
	{
		Name:  "encoding",
		Usage: "the encoding of a text file, such as windows-1252 (default: UTF-8)",
		Set: func(o *load.Options, value string) error {
			o.Source.Encoding = value
			return nil
		},
	},
	{
		Name:   "pad",
		Usage:  "CSV: rows may end early, and their missing fields are null",
		IsBool: true,
		Set: func(o *load.Options, _ string) error {
			o.Source.CSV.Pad = new(true)
			return nil
		},
	},
}, slices.DeleteFunc(slices.Clone(load.SharedOptions), func(o load.Option) bool {
	return o.Name == "types" || o.Name == "filename" // the file's path is a temporary one
})...)

// options returns the loader's options for a request.
func (r loadRequest) options() (load.Options, error) {
	opts := load.Options{Table: r.Table, Files: []string{r.File}, Create: true}
	opts.NewTable.Types = r.Types
	for _, option := range formOptions {
		value, isSet := r.Options[option.Name]
		if !isSet {
			continue
		}
		if err := option.Set(&opts, value); err != nil {
			return opts, fault.Errorf(fault.InvalidArgument, "--%s %q: %w", option.Name, value, err)
		}
	}
	return opts, nil
}
