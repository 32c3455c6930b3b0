package sql

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/span"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// OptionNames lists the table options that can be altered.
var OptionNames = []string{
	"flush_interval", "retain_versions", "retain_for", "profile", "tier", "scheme", "storage_policy", "lookup", "text",
	"primary_key", "sequence_by", "topic", "topic_partitions", "topic_cleanup", "topic_retention",
	"topic_retention_bytes", "topic_tombstone_retention", "topic_max_batch_bytes", "topic_config",
	"topic_new_fields", "topic_epoch_unit", "changes",
}

// optionOf returns a pointer to the field of o for a name in OptionNames, or nil.
func optionOf(o *wire.TableOptions, name string) any {
	return map[string]any{
		"flush_interval":            &o.FlushInterval,
		"retain_versions":           &o.RetainVersions,
		"retain_for":                &o.RetainFor,
		"profile":                   &o.Profile,
		"tier":                      &o.Tier,
		"scheme":                    &o.Scheme,
		"storage_policy":            &o.StoragePolicy,
		"lookup":                    &o.Lookup,
		"text":                      &o.Text,
		"primary_key":               &o.PrimaryKey,
		"sequence_by":               &o.SequenceBy,
		"topic":                     &o.Topic.Format,
		"topic_partitions":          &o.Topic.Partitions,
		"topic_cleanup":             &o.Topic.Cleanup,
		"topic_retention":           &o.Topic.Retention,
		"topic_retention_bytes":     &o.Topic.RetentionBytes,
		"topic_tombstone_retention": &o.Topic.TombstoneRetention,
		"topic_max_batch_bytes":     &o.Topic.MaxBatchBytes,
		"topic_config":              &o.Topic.Config,
		"topic_new_fields":          &o.Topic.NewFields,
		"topic_epoch_unit":          &o.Topic.EpochUnit,
		"changes":                   &o.Changes,
	}[name]
}

// SetOption sets a table option from text, for wire.AlterTable. An empty value resets it. The name may have - for _.
func SetOption(o *wire.TableOptions, name, value string) (err error) {
	key := strings.ReplaceAll(strings.ToLower(name), "-", "_")
	value = cmp.Or(value, optionText(wire.DefaultTableOptions(), key))

	switch field := optionOf(o, key).(type) {
	case *time.Duration:
		*field, err = span.Parse(value)
	case *int64:
		*field, err = strconv.ParseInt(value, 10, 64)
		if err != nil || *field < 1 {
			return fault.Errorf(fault.InvalidArgument, "%s is %q; it must be 1 or more", name, value)
		}
	case *string:
		*field = cmp.Or(value, wire.Auto)
	case *[]string:
		*field = append([]string{}, SplitList(value)...)
	default:
		return fault.Errorf(fault.InvalidArgument, "unknown table option %q%s",
			name, fault.DidYouMean(key, OptionNames)).
			WithHint("the options are partition_by, sort_by, %s", strings.Join(OptionNames, ", "))
	}
	return err
}

// optionText returns an option's value as SetOption reads it, or "" if it is not set.
func optionText(o wire.TableOptions, name string) string {
	switch field := optionOf(&o, name).(type) {
	case *time.Duration:
		return span.Text(*field)
	case *int64:
		return strconv.FormatInt(*field, 10)
	case *string:
		return *field
	case *[]string:
		return joinNames(*field)
	}
	return ""
}

// tarnOptions returns a list without the options that the PostgreSQL port ignores.
func (d *definitionLowerer) tarnOptions(list []syntax.Option) []syntax.Option {
	isIgnored := func(o syntax.Option) bool { return d.isPostgreSQL && isStorageParameter(o.Name) }
	return slices.DeleteFunc(slices.Clone(list), isIgnored)
}

// isStorageParameter reports whether an option only tunes PostgreSQL's pages or workers, which Tarn does not have.
func isStorageParameter(name string) bool {
	return name == "fillfactor" || name == "parallel_workers" || name == "toast_tuple_target" ||
		strings.HasPrefix(name, "autovacuum_") || strings.HasPrefix(name, "vacuum_")
}

// setCreateOption sets an option of CREATE TABLE … WITH.
func setCreateOption(t *wire.CreateTable, name, value string) error {
	switch {
	case name == "partition_by":
		return setOnce(name, &t.PartitionBy, SplitList(value))
	case name == "sort_by":
		return setOnce(name, &t.SortBy, SplitList(value))
	case name == "primary_key":
		return setKey(&t.Options, "", SplitList(value))
	case value != "" || optionOf(&t.Options, name) == nil:
		return SetOption(&t.Options, name, value)
	}
	return nil
}

// alterOptions lowers SET (name = value, …) or RESET (name, …).
func (d *definitionLowerer) alterOptions(list []syntax.Option) (a Action) {
	o := &wire.TableOptions{}
	hasOptions := false
	for _, option := range d.tarnOptions(list) {
		if change, isKey := KeyChange(option.Name, option.Value); isKey {
			a.Changes = append(a.Changes, change)
			continue
		}
		hasOptions = true
		d.failAt(option.Span, SetOption(o, option.Name, option.Value))
	}
	if hasOptions || a.Changes == nil {
		a.Changes = append(a.Changes, wire.AlterTable{Options: o})
	}
	return a
}

// KeyChange returns the change for the option partition_by or sort_by, whose name may have - for _.
func KeyChange(name, value string) (change wire.AlterTable, isKey bool) {
	keys := append([]string{}, SplitList(value)...)
	switch strings.ReplaceAll(name, "-", "_") {
	case "partition_by":
		return wire.AlterTable{PartitionBy: keys}, true
	case "sort_by":
		return wire.AlterTable{SortBy: keys}, true
	}
	return change, false
}

// SplitList splits text at commas outside of brackets and quotes: "a, bucket(16, id)" has two parts.
func SplitList(text string) []string {
	var parts []string
	depth := 0
	start := 0
	inQuotes := false
	for i, r := range text {
		switch {
		case r == '"':
			inQuotes = !inQuotes
		case inQuotes:
		case strings.ContainsRune("([<", r):
			depth++
		case strings.ContainsRune(")]>", r):
			depth--
		case r == ',' && depth == 0:
			parts = append(parts, strings.TrimSpace(text[start:i]))
			start = i + 1
		}
	}
	if last := strings.TrimSpace(text[start:]); last != "" || len(parts) > 0 {
		parts = append(parts, last)
	}
	return parts
}
