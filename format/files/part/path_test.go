package part

import (
	"net/url"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/schema"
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
			TableDir("t" + s), partitionKey{name: "k" + s, text: true}.dir(val("v")),
			partitionKey{name: "k", text: true}.dir(val(s)),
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
	text := partitionKey{name: "k", text: true, other: "k-text"}
	other := partitionKey{name: "k", other: "k-text"}
	extra := partitionKey{name: "k_trunc", text: true}
	long := strings.Repeat("v", 300)
	for _, c := range []struct {
		key  partitionKey
		v    schema.PartitionValue
		want string
	}{
		{text, val("SE"), "k=SE"},
		{text, val(""), "k="},
		{text, null, "k-text=__HIVE_DEFAULT_PARTITION__"},
		{text, val("__HIVE_DEFAULT_PARTITION__"), "k-text=%5F_HIVE_DEFAULT_PARTITION__"},
		{text, val("null"), "k-text=%6Eull"},
		{text, val("007"), "k-text=%3007"},
		{text, val("a/b=c%"), "k-text=a%2Fb%3Dc%25"},
		{other, val("2025-01-02"), "k=2025-01-02"},
		{other, val("-5"), "k=-5"},
		{other, null, "k-text=__HIVE_DEFAULT_PARTITION__"},
		{extra, val("007"), "k_trunc=%3007"},
		{extra, val("a/b"), "k_trunc=a%2Fb"},
		{extra, null, "k_trunc=__HIVE_DEFAULT_PARTITION__"},
		{partitionKey{name: "a=b.c"}, val("1"), "a%3Db.c=1"},
		{partitionKey{name: ".k"}, val("1"), "%2Ek=1"},
	} {
		if got := c.key.dir(c.v); got != c.want {
			t.Errorf("%s of %q = %q; want %q", c.key.name, c.v.Text, got, c.want)
		}
	}
	got := text.dir(val(long))
	if len(got) != maxName || !strings.HasPrefix(got, "k_cut=vvvv") {
		t.Errorf("a long value becomes %q", got)
	}
	if other := text.dir(val(long + "w")); other == got {
		t.Error("two long values share a directory")
	}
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
		field(1, "country", "string"), field(2, "n", "int32"), field(3, "big", "uint64"),
		field(4, "price", "decimal(9,2)"),
		field(5, "ts", "timestamp[us, UTC]"), field(6, "TS_DAY", "string"), field(7, "day", "date"),
	}}
	for want, exprs := range map[string][]string{
		"country":                        {"country"},
		"n day":                          {"n", "day"},
		"big_text price_text":            {"big", "price"},
		"ts_day_":                        {"day(ts)"}, // ts_day is a column
		"ts_month ts_hour":               {"month(ts)", "hour(ts)"},
		"n_bucket n_bucket_ n_bucket__":  {"bucket(4, n)", "bucket(8, n)", "bucket(16, n)"},
		"country country_ country_trunc": {"country", "country"},
	} {
		var by []schema.Transform
		for _, e := range exprs {
			tr, err := schema.ParseTransform(s, e)
			if err != nil {
				t.Fatal(err)
			}
			by = append(by, tr)
		}
		for i, k := range partitionKeys(s, by) {
			if want := strings.Fields(want)[i]; k.name != want {
				t.Errorf("%s stands under %q; want %q", exprs[i], k.name, want)
			}
		}
	}
	dropped := partitionKeys(s, []schema.Transform{{Kind: schema.Identity, FieldID: 99}})
	if got := dropped[0].name; got != "#99_text" {
		t.Errorf("a dropped column stands under %q", got)
	}
}
