package load

import (
	"errors"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/sql"
)

// Option is an option that "tarn ingest", COPY and Python's load have under one name. In COPY and Python, the name has
// underscores for its hyphens.
type Option struct {
	Name   string
	Usage  string // the help text of its flag
	IsBool bool

	// Set stores a value, or adds it to a list. The error says what the option accepts.
	Set func(o *Options, value string) error
}

// SharedOptions are the options that say how to read a file's values, rows and columns.
var SharedOptions = []Option{
	{
		Name:  "types",
		Usage: "`COL=TYPE,…` override the inferred column types of a new table",
		Set: assignments(func(o *Options, column, typ string) {
			if o.NewTable.Types == nil {
				o.NewTable.Types = map[string]string{}
			}
			o.NewTable.Types[column] = typ
		}),
	},
	{
		Name:  "sheet",
		Usage: "`NAME` sheet of Excel workbooks (default: the first)",
		Set:   text(func(o *Options) *string { return &o.Source.Sheet }),
	},
	{
		Name:  "member",
		Usage: "`PATTERN` files to load from zip and tar archives, such as '*.csv' (default: all)",
		Set:   text(func(o *Options) *string { return &o.Source.Member }),
	},
	{
		Name:  "rename",
		Usage: "`OLD=NEW,…` give columns of the files other names",
		Set: assignments(func(o *Options, from, to string) {
			if o.Source.Columns.Rename == nil {
				o.Source.Columns.Rename = map[string]string{}
			}
			o.Source.Columns.Rename[from] = to
		}),
	},
	{
		Name:  "columns",
		Usage: "`COL,…` load only these columns of the files",
		Set:   names(func(o *Options) *[]string { return &o.Source.Columns.Select }),
	},
	{
		Name:  "exclude-columns",
		Usage: "`COL,…` skip these columns of the files",
		Set:   names(func(o *Options) *[]string { return &o.Source.Columns.Exclude }),
	},
	{
		Name:  "constant",
		Usage: "`COL=VALUE,…` give all rows this value in a column",
		Set: assignments(func(o *Options, column, value string) {
			o.Source.Columns.Constants = append(o.Source.Columns.Constants, source.Part{Name: column, Text: value})
		}),
	},
	{
		Name:  "filename",
		Usage: "`COL` store the path of each row's file in this column",
		Set: func(o *Options, column string) error {
			_, err := strconv.ParseBool(column) // DuckDB has filename = true
			if column == "" || (err == nil && len(column) > 1) {
				return errors.New("want the name of a column")
			}
			o.Source.Columns.FileName = column
			return nil
		},
	},
	{
		Name:   "allow-missing-columns",
		Usage:  "load nulls into the table's columns that a file lacks",
		IsBool: true,
		Set:    boolean(func(o *Options) *bool { return &o.AllowMissingColumns }),
	},
	{
		Name:  "date-format",
		Usage: "`FORMAT` format of dates and timestamps, such as %d/%m/%Y (default: detected if it has one meaning)",
		Set:   text(func(o *Options) *string { return &o.Source.DateFormat }),
	},
	{
		Name:  "timezone",
		Usage: "`ZONE` zone of the times without an offset, in columns with a time zone",
		Set:   text(func(o *Options) *string { return &o.Source.Timezone }),
	},
	{
		Name:  "decimal-separator",
		Usage: "`CHARACTER` . or , in numbers; the other one separates thousands (default: detected)",
		Set: func(o *Options, value string) error {
			if value != "." && value != "," {
				return errors.New("want a point or a comma")
			}
			o.Source.DecimalSeparator = value[0]
			return nil
		},
	},
	{
		Name:  "skip-after-header",
		Usage: "CSV: skip `N` rows below the header, such as one of units",
		Set:   count(func(o *Options) *int { return &o.Source.CSV.SkipAfterHeader }),
	},
	{
		Name:  "skip-footer",
		Usage: "CSV: skip the last `N` lines, such as one of totals",
		Set:   count(func(o *Options) *int { return &o.Source.CSV.SkipFooter }),
	},
	{
		Name:   "keep-empty-rows",
		Usage:  "CSV: load rows of only empty fields as nulls",
		IsBool: true,
		Set:    boolean(func(o *Options) *bool { return &o.Source.CSV.KeepEmptyRows }),
	},
}

// DialectOptions are the options that override the detected encoding and CSV dialect. Unlike SharedOptions, release
// 1.0.0-rc.1 has them all.
var DialectOptions = []Option{
	{
		Name:   "header",
		Usage:  "CSV: the first row is a header with column names (default: detected)",
		IsBool: true,
		Set:    boolean(func(o *Options) *bool { return allocate(&o.Source.CSV.Header) }),
	},
	{
		Name:  "encoding",
		Usage: "`ENCODING` character set of text files, such as latin1 or windows-1250 (default: utf-8)",
		Set:   text(func(o *Options) *string { return &o.Source.Encoding }),
	},
	{
		Name:  "delimiter",
		Usage: "`CHARACTER` CSV: field delimiter (default: detected from , ; \\t |)",
		Set:   character(func(o *Options) *rune { return &o.Source.CSV.Delimiter }),
	},
	{
		Name:  "quote",
		Usage: "`CHARACTER` CSV: quote character, or none (default: detected from \" ')",
		Set:   characterOrNone(func(o *Options) *rune { return &o.Source.CSV.Quote }),
	},
	{
		Name:  "escape",
		Usage: "`CHARACTER` CSV: escape character for quotes inside quoted fields (default: detected from \" \\)",
		Set:   characterOrNone(func(o *Options) *rune { return &o.Source.CSV.Escape }),
	},
	{
		Name:  "comment",
		Usage: "`CHARACTER` CSV: prefix of comment lines, or none (default: # is detected)",
		Set:   characterOrNone(func(o *Options) *rune { return &o.Source.CSV.Comment }),
	},
	{
		Name:  "skip",
		Usage: "CSV: skip the first `N` lines (default: detected)",
		Set:   count(func(o *Options) *int { return allocate(&o.Source.CSV.Skip) }),
	},
	{
		Name:   "pad",
		Usage:  "CSV: pad short rows with nulls (default: detected)",
		IsBool: true,
		Set:    boolean(func(o *Options) *bool { return allocate(&o.Source.CSV.Pad) }),
	},
	{
		Name:  "null",
		Usage: "`TEXT` CSV: string that represents null",
		Set: func(o *Options, word string) error {
			o.Source.CSV.Null = append(o.Source.CSV.Null, word)
			return nil
		},
	},
}

// allocate makes an optional field present.
func allocate[T any](field **T) *T {
	*field = new(T)
	return *field
}

func character(field func(*Options) *rune) func(*Options, string) error {
	return func(o *Options, value string) error {
		value = strings.ReplaceAll(value, `\t`, "\t")
		if len(value) != 1 {
			return errors.New("want one ASCII character")
		}
		*field(o) = rune(value[0])
		return nil
	}
}

func characterOrNone(field func(*Options) *rune) func(*Options, string) error {
	return func(o *Options, value string) error {
		if value != "none" {
			return character(field)(o, value)
		}
		*field(o) = source.NoCharacter
		return nil
	}
}

func text(field func(*Options) *string) func(*Options, string) error {
	return func(o *Options, value string) error {
		*field(o) = value
		return nil
	}
}

func boolean(field func(*Options) *bool) func(*Options, string) error {
	return func(o *Options, value string) (err error) {
		*field(o), err = strconv.ParseBool(value)
		if err != nil {
			return errors.New("want true or false")
		}
		return nil
	}
}

func count(field func(*Options) *int) func(*Options, string) error {
	return func(o *Options, value string) error {
		n, err := strconv.ParseUint(value, 10, 31)
		if err != nil {
			return errors.New("want a whole number")
		}
		*field(o) = int(n)
		return nil
	}
}

func names(field func(*Options) *[]string) func(*Options, string) error {
	return func(o *Options, value string) error {
		for _, name := range sql.SplitList(value) {
			*field(o) = append(*field(o), unquote(name))
		}
		return nil
	}
}

// assignments returns the setter of a list such as a=b,"c=d"="e,f".
func assignments(add func(o *Options, name, value string)) func(*Options, string) error {
	return func(o *Options, list string) error {
		for _, item := range sql.SplitList(list) {
			inQuotes := false
			at := strings.IndexFunc(item, func(r rune) bool {
				inQuotes = inQuotes != (r == '"')
				return r == '=' && !inQuotes
			})
			if at <= 0 || at == len(item)-1 {
				return errors.New("want NAME=VALUE, with double quotes around a part that has a comma")
			}
			add(o, unquote(item[:at]), unquote(item[at+1:]))
		}
		return nil
	}
}

// unquote removes the spaces and double quotes around an item of a list.
func unquote(item string) string {
	item = strings.TrimSpace(item)
	if len(item) < 2 || item[0] != '"' || item[len(item)-1] != '"' {
		return item
	}
	return strings.ReplaceAll(item[1:len(item)-1], `""`, `"`)
}
