package e2e

import (
	"regexp"
	"slices"
	"strings"
)

// readerLimit is something that a reader cannot represent. TestFilesInEveryReader proves each limit: the reader must
// also get these columns wrong in a file that pyarrow writes of the same rows.
type readerLimit struct {
	readers string
	columns string // TABLE.COLUMN, or TABLE.* if the reader rejects the file
	reason  string

	// reduce removes from a cell what the reader loses. With it, the columns are only examples: all columns of all
	// tables are compared after it. Without it, the columns are not compared.
	reduce func(cell string) string
}

var readerLimits = []readerLimit{
	{readers: "parquet-go", columns: "halves.f16 halves.l", reason: "it has no float16, and returns the two bytes"},

	{
		readers: "clickhouse clickhouse-ipc",
		columns: "instants.us",
		reason:  "every timestamp has a zone",
		reduce:  withoutZones,
	},
	{
		readers: "clickhouse clickhouse-ipc",
		columns: "lists.i maps.s",
		reason:  "lists and maps are empty instead of null",
		reduce:  emptyAsNull,
	},
	{
		readers: "clickhouse",
		columns: "structs.s",
		reason:  "a struct has null fields instead of being null",
		reduce:  hollowAsNull,
	},

	{readers: "spark", columns: "halves.*", reason: "it has no float16"},
	{readers: "spark", columns: "uuids.* wider_uuids.*", reason: "it has no UUID"},
	{readers: "spark", columns: "nanos.* wider_nanos.*", reason: "it has no timestamps in nanoseconds"},
	{readers: "spark", columns: "times.* wider_times.*", reason: "it has no time of day"},

	{readers: "polars-ipc clickhouse-ipc", columns: "hundreds.* wider_hundreds.*", reason: "it has no negative scale"},
	{readers: "polars-ipc", columns: "offsets.*", reason: "it has no zone +05:30"},
	{readers: "polars-ipc", columns: "durations.s", reason: "it turns seconds into milliseconds"},
}

func withoutZones(cell string) string { return zonedCell.ReplaceAllString(cell, "$1") }

func emptyAsNull(cell string) string {
	return strings.ReplaceAll(strings.ReplaceAll(cell, "[]", "null"), "<>", "null")
}

func hollowAsNull(cell string) string {
	for hollowStruct.MatchString(cell) {
		cell = hollowStruct.ReplaceAllString(cell, "null")
	}
	return cell
}

var (
	zonedCell    = regexp.MustCompile(`(t-?\d+)z`)
	hollowStruct = regexp.MustCompile(`\{(\w+:null,?)+\}`)
)

func (l readerLimit) concerns(reader string) bool {
	return slices.Contains(strings.Fields(l.readers), reader)
}

// limitsOf returns the limits of a reader in a table, by column.
func limitsOf(reader, table string) map[string]readerLimit {
	limits := map[string]readerLimit{}
	for _, l := range readerLimits {
		for name := range strings.FieldsSeq(l.columns) {
			if column, ok := strings.CutPrefix(name, table+"."); ok && l.concerns(reader) {
				limits[column] = l
			}
		}
	}
	return limits
}

func identical(got, want string) bool { return got == want }

// equalFor returns the comparison of cells for a reader.
func equalFor(reader string) func(got, want string) bool {
	limits := slices.DeleteFunc(slices.Clone(readerLimits), func(l readerLimit) bool {
		return l.reduce == nil || !l.concerns(reader)
	})
	return func(got, want string) bool {
		for i := 0; got != want && i < len(limits); i++ {
			got = limits[i].reduce(got)
			want = limits[i].reduce(want)
		}
		return got == want
	}
}
