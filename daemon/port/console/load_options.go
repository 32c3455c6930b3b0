package console

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/load"
)

// formOptions are the flags of "tarn ingest" that the form for a load offers.
var formOptions = slices.DeleteFunc(
	slices.Concat([]load.Option{evolveOption}, load.DialectOptions, load.SharedOptions),
	func(o load.Option) bool {
		return o.Name == "types" || o.Name == "filename" // types have their own fields, and the path is a temporary one
	},
)

var evolveOption = load.Option{
	Name:   "evolve",
	Usage:  "add columns and widen inferred types to fit the file",
	IsBool: true,
	Set: func(o *load.Options, _ string) error {
		o.Evolve = true
		return nil
	},
}

// values returns the values of an option. On the command line, each needs its own flag.
func (r loadRequest) values(option string) []string {
	text, isSet := r.Options[option]
	switch {
	case !isSet:
		return nil
	case option == "null":
		return strings.Split(text, ",")
	}
	return []string{text}
}

// options returns the loader's options for a request.
func (r loadRequest) options() (load.Options, error) {
	opts := load.Options{Table: r.Table, Files: []string{r.File}, Create: true}
	opts.NewTable.Types = r.Types
	for _, option := range formOptions {
		for _, value := range r.values(option.Name) {
			if err := option.Set(&opts, value); err != nil {
				return opts, fault.Errorf(fault.InvalidArgument, "--%s %q: %w", option.Name, value, err)
			}
		}
	}
	return opts, nil
}

// valueName returns the name that the usage of an option gives its value in backquotes, or "".
func valueName(usage string) string {
	_, rest, _ := strings.Cut(usage, "`")
	name, _, _ := strings.Cut(rest, "`")
	return name
}

// usageText returns the usage of an option without a leading valueName.
func usageText(usage string) string {
	return strings.ReplaceAll(strings.TrimPrefix(usage, "`"+valueName(usage)+"` "), "`", "")
}
