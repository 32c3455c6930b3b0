package copy

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/client/load"
	"github.com/tarnlake/tarn/internal/span"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// loadOptions are the options of COPY … FROM.
type loadOptions struct {
	load.Options
	isHive bool
	watch  time.Duration // 0: the statement creates no job
}

const minWatch = time.Second

func parseLoadOptions(given map[string]string) (loadOptions, error) {
	o := loadOptions{isHive: true}
	err := o.set(given, o.setters())
	return o, err
}

// set applies options with the setters of o, and checks their combination.
func (o *loadOptions) set(given map[string]string, setters map[string]setter) error {
	err := setOptions("COPY FROM", given, setters)
	o.OnChange = cmp.Or(o.OnChange, load.OnChangeError)
	switch {
	case err != nil:
		return err
	case o.AllowMostlyRejected && o.MaxRejects == 0:
		return fault.Errorf(fault.InvalidArgument, "COPY option ALLOW_MOSTLY_REJECTED requires MAX_REJECTS")
	case o.OnChange == load.OnChangeReplace && o.Mode == wire.ModeUpsert:
		return fault.Errorf(fault.InvalidArgument, "COPY option ON_CHANGE replace requires MODE append").
			WithHint("to apply a changed object again: ON_CHANGE load")
	case o.Reload && o.watch > 0:
		return fault.Errorf(fault.InvalidArgument, "a copy job cannot have the option RELOAD").
			WithHint("run COPY with RELOAD once, without WATCH")
	case o.NewTable.Types != nil && !o.Create:
		return fault.Errorf(fault.InvalidArgument, "COPY option TYPES requires CREATE")
	}
	return checkCSVOptions(o.Source.Format, given)
}

func (o *loadOptions) setters() map[string]setter {
	all := map[string]setter{
		"format":                oneOf(&o.Source.Format, source.Formats...),
		"epoch_unit":            oneOf(&o.Source.EpochUnit, slices.Sorted(maps.Keys(wire.EpochUnits))...),
		"hive":                  boolean(func(v bool) { o.isHive = v }),
		"create":                boolean(func(v bool) { o.Create = v }),
		"evolve":                boolean(func(v bool) { o.Evolve = v }),
		"mode":                  oneOf(&o.Mode, wire.ModeAppend, wire.ModeUpsert),
		"max_rejects":           count(func(v int64) { o.MaxRejects = v }),
		"allow_mostly_rejected": boolean(func(v bool) { o.AllowMostlyRejected = v }),
		"on_change":             oneOf(&o.OnChange, load.ChangeActions...),
		"reload":                boolean(func(v bool) { o.Reload = v }),
		"watch":                 interval(&o.watch),
	}
	for _, shared := range slices.Concat(load.SharedOptions, load.DialectOptions) {
		set := func(value string) (want string) {
			for item := range strings.SplitSeq(value, syntax.CopyListSeparator) {
				if err := shared.Set(&o.Options, item); err != nil {
					return strings.TrimPrefix(err.Error(), "want ")
				}
			}
			return ""
		}
		if shared.IsBool {
			set = boolean(func(v bool) { _ = shared.Set(&o.Options, strconv.FormatBool(v)) }) // the value is valid
		}
		all[optionName(shared.Name)] = set
	}
	return all
}

func optionName(flag string) string { return strings.ReplaceAll(flag, "-", "_") }

// flagInText matches a flag of tarn ingest in a hint or warning, with a value that needs quotes in SQL.
var flagInText = regexp.MustCompile(`(^|[ (]|' )--([a-z-]+)(=| [^ ']+=[^ ;]+| [a-z]+-[0-9][a-z0-9-]*)?`)

// nullWordsInText matches the flags for the words that mean null, the last of which is empty.
var nullWordsInText = regexp.MustCompile(`(--null ('[^']+'|[^ ']+) )+--null ''`)

func asNullOption(flags string) string {
	words := strings.Split(flags, "--null ")[1:]
	for i, word := range words {
		words[i] = syntax.QuoteText(strings.Trim(strings.TrimSpace(word), "'"))
	}
	return "NULL (" + strings.Join(words, ", ") + ")"
}

// asOptions rewrites the flags in a text as options of COPY. isComplete is false if COPY lacks one of them.
func asOptions(text string) (_ string, isComplete bool) {
	known := new(loadOptions).setters()
	isComplete = true
	text = nullWordsInText.ReplaceAllStringFunc(text, asNullOption)
	text = flagInText.ReplaceAllStringFunc(text, func(flag string) string {
		m := flagInText.FindStringSubmatch(flag)
		name := optionName(m[2])
		isComplete = isComplete && known[name] != nil
		m[1] = strings.Replace(m[1], "' ", "', ", 1) // it follows another option
		switch m[3] {
		case "":
			return m[1] + strings.ToUpper(name)
		case "=":
			return m[1] + strings.ToUpper(name) + " "
		}
		return m[1] + strings.ToUpper(name) + " " + syntax.QuoteText(m[3][1:])
	})
	return text, isComplete
}

// sharedOptionsSince is the first protocol whose nodes all run a job with load.SharedOptions, or with a list.
const sharedOptionsSince protocols.Protocol = 2

const allowMissingColumns = "allow_missing_columns"

// jobOptions returns the options to store for a new job. Without allowMissingColumns, a job is from before
// sharedOptionsSince, and loads objects that lack a column.
func jobOptions(given map[string]string, protocol protocols.Protocol) (map[string]string, error) {
	if protocol >= sharedOptionsSince {
		stored := map[string]string{allowMissingColumns: "false"}
		maps.Copy(stored, given)
		return stored, nil
	}
	for name, value := range given {
		isShared := slices.ContainsFunc(load.SharedOptions, func(o load.Option) bool {
			return optionName(o.Name) == name
		})
		isNewFormat := name == "format" && slices.Contains([]string{"xlsx", "lines"}, strings.ToLower(value))
		if isShared || isNewFormat || strings.Contains(value, syntax.CopyListSeparator) {
			return nil, fault.Errorf(fault.Unsupported,
				"a copy job cannot have this option %s before the upgrade of the cluster is finalized",
				strings.ToUpper(name)).
				WithHint("upgrade all nodes, then: tarn cluster finalize")
		}
	}
	return given, nil
}

// checkCSVOptions rejects the options that a format would ignore. "" is any format.
func checkCSVOptions(format string, given map[string]string) error {
	for _, name := range []string{
		"header", "pad", "skip", "null", "delimiter", "quote", "escape", "comment", "skip_after_header", "skip_footer",
		"keep_empty_rows",
	} {
		if _, isGiven := given[name]; isGiven && !slices.Contains([]string{"", "csv", "tsv", "xlsx"}, format) {
			return fault.Errorf(fault.InvalidArgument, "COPY option %s is only for CSV, not for %s",
				strings.ToUpper(name), format)
		}
	}
	return nil
}

// setter stores the value of an option. If the value is invalid, it returns what the option accepts.
type setter func(value string) (want string)

const maxValueBytes = 4096

func setOptions(statement string, given map[string]string, setters map[string]setter) error {
	for _, name := range slices.Sorted(maps.Keys(given)) {
		set := setters[name]
		value := given[name]
		if set == nil {
			return fault.Errorf(fault.Unsupported, "%s does not support the option %.80s",
				statement, strings.ToUpper(name)).
				WithHint("its options are %s", strings.ToUpper(strings.Join(slices.Sorted(maps.Keys(setters)), ", ")))
		}
		if len(value) > maxValueBytes {
			return fault.Errorf(fault.InvalidArgument, "option %s has more than %d bytes",
				strings.ToUpper(name), maxValueBytes)
		}
		if want := set(value); want != "" {
			return fault.Errorf(fault.InvalidArgument, "COPY option %s is %q; want %s",
				strings.ToUpper(name), value, want)
		}
	}
	return nil
}

func text(set func(string)) setter {
	return func(value string) string {
		set(value)
		return ""
	}
}

func oneOf(to *string, values ...string) setter {
	return func(value string) string {
		*to = strings.ToLower(value)
		return unless(slices.Contains(values, *to), "one of "+strings.Join(values, ", "))
	}
}

func boolean(set func(bool)) setter {
	return func(value string) string {
		i := slices.Index([]string{"false", "true", "off", "on", "0", "1"}, strings.ToLower(value))
		set(i%2 == 1)
		return unless(i >= 0, "true or false")
	}
}

func count(set func(int64)) setter {
	return func(value string) string {
		n, err := strconv.ParseUint(value, 10, 31)
		set(int64(n))
		return unless(err == nil, "a whole number")
	}
}

func interval(to *time.Duration) setter {
	return func(value string) string {
		d, err := span.Parse(value)
		*to = d
		return unless(err == nil && d >= minWatch, "an interval of at least a second, such as '1m'")
	}
}

func unless(isValid bool, want string) string {
	if isValid {
		return ""
	}
	return want
}
