package part

import (
	"net/url"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/tarnlake/tarn/internal/schema"
)

func val(text string) schema.PartitionValue { return schema.PartitionValue{Text: text} }

var null = schema.PartitionValue{Null: true}

var oddTexts = []string{
	"", "a/b", "..", ".csv", "a=b", "%41", "漢字", "a\x00b", "\xff\xfe", "NULL", "01", strings.Repeat("ü", 300),
	strings.Repeat("/", 300),
}

func FuzzEscape(f *testing.F) {
	for _, s := range oddTexts {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		for _, name := range []string{escape(s), escapeVisible(s)} {
			if strings.ContainsAny(name, "/=\x00") || !utf8.ValidString(name) {
				t.Errorf("%q becomes %q", s, name)
			}
			if back, err := url.PathUnescape(name); err != nil || back != s {
				t.Errorf("%q becomes %q and back %q, %v", s, name, back, err)
			}
		}
		if strings.HasPrefix(escapeVisible(s), ".") {
			t.Errorf("%q becomes hidden", s)
		}
		for _, name := range []string{
			TableDir("t" + s), partitionDir(keyOf("k"+s), val(s)),
		} {
			if len(name) > maxName || !utf8.ValidString(name) || strings.ContainsAny(name, "/\x00") {
				t.Errorf("%q becomes %q", s, name)
			}
			if _, err := url.PathUnescape(name); err != nil {
				t.Errorf("%q becomes %q, which does not unescape: %v", s, name, err)
			}
		}
	})
}

func TestPartitionDir(t *testing.T) {
	for v, want := range map[schema.PartitionValue]string{
		val("SE"):         "k=_SE",
		val(""):           "k=_",
		null:              "k=NULL",
		val("NULL"):       "k=_NULL",
		val("007"):        "k=_007",
		val("2025-01-02"): "k=_2025-01-02",
		val("a/b=c%"):     "k=_a%2Fb%3Dc%25",
	} {
		if got := partitionDir("k", v); got != want {
			t.Errorf("%+v becomes %q; want %q", v, got, want)
		}
	}
	for _, reserved := range []string{"_HIVE_DEFAULT_PARTITION__", "a._COPYING_"} {
		if got := partitionDir("k", val(reserved)); !strings.HasPrefix(got, "k=_"+reserved+"-") {
			t.Errorf("%q becomes %q; want a hash after it", reserved, got)
		}
	}

	key := keyOf(strings.Repeat("𠀀", 63))
	long := strings.Repeat("v", 300)
	got := partitionDir(key, val(long))
	if len(got) != maxName || !strings.HasPrefix(got, key+"=_vvvv") {
		t.Errorf("a long value becomes %q", got)
	}
	if partitionDir(key, val(long+"w")) == got {
		t.Error("two long values share a directory")
	}
}

// keyOf returns the directory key for a partition by a column.
func keyOf(column string) string {
	s := &schema.Schema{Fields: []schema.Field{{ID: 1, Name: column}}}
	return schema.DirectoryKeys(s, []schema.Transform{{Kind: schema.Identity, FieldID: 1}})[0]
}

func TestPartitionKeys(t *testing.T) {
	field := func(id int32, name, typ string) schema.Field {
		dt, err := schema.ParseType(typ)
		if err != nil {
			t.Fatal(err)
		}
		return schema.Field{ID: id, Name: name, Type: dt}
	}
	s := &schema.Schema{ID: 1, Fields: []schema.Field{
		field(1, "country", "string"), field(2, "n", "int32"), field(3, "_n", "uint64"),
		field(4, ".größe/m=", "decimal(9,2)"), field(5, "ts", "timestamp[us, UTC]"), field(6, "TS_DAY", "string"),
		field(7, "_loaded_at", "date"), field(8, "%", "date"),
	}}
	for want, exprs := range map[string][]string{
		"country_part country_truncate": {"country", "truncate(1, country)"},
		"n_part n_part_2 n_bucket":      {"n", "_n", "bucket(4, n)"},
		"größe_m_part part":             {`".größe/m="`, `"%"`},
		"ts_day_2 ts_hour":              {"day(ts)", "hour(ts)"}, // ts_day is a column
		"loaded_at_day":                 {"day(_loaded_at)"},
	} {
		var by []schema.Transform
		for _, e := range exprs {
			tr, err := schema.ParseTransform(s, e)
			if err != nil {
				t.Fatal(err)
			}
			by = append(by, tr)
		}
		if got := strings.Join(schema.DirectoryKeys(s, by), " "); got != want {
			t.Errorf("%q have the keys %q; want %q", exprs, got, want)
		}
	}
	dropped := schema.DirectoryKeys(s, []schema.Transform{{Kind: schema.Identity, FieldID: 99}})
	if got := dropped[0]; got != "99_part" {
		t.Errorf("a dropped column has the key %q", got)
	}
}
