package fuse

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
)

func TestScopes(t *testing.T) {
	l := newBucketLake(t)
	for _, text := range []string{
		"CREATE SCHEMA shop",
		"CREATE TABLE shop.orders (id BIGINT, country VARCHAR) PARTITION BY (country)",
		"INSERT INTO shop.orders VALUES (1, 'SE')",
		"CREATE TABLE staff (id BIGINT)",
	} {
		l.sql(text)
	}
	l.put("cats/1.txt", "cat")
	l.put("dogs/1.txt", "dog")

	for scope, test := range map[Scope]struct{ names, csv, hidden string }{
		{Schema: "shop"}:        {"orders", ".csv/orders/*/*", "staff"},
		{Schema: "public"}:      {"staff", ".csv/staff/*", "shop.orders"},
		{Table: "shop.orders"}:  {"country_part=_SE", ".csv/*/*", ".at"},
		{Bucket: "photos/cats"}: {"1.txt", "*", "dogs"},
	} {
		dir := mountLake(t, l.c, Options{Buckets: l.c, Scope: scope})
		isHidden := func(name string) bool { return strings.HasPrefix(name, ".") }
		if got := slices.DeleteFunc(namesIn(dir), isHidden); strings.Join(got, " ") != test.names {
			t.Errorf("%+v lists %q", scope, got)
		}
		files := kit.Must(filepath.Glob(dir + "/" + test.csv))
		if len(files) != 1 || len(kit.Must(os.ReadFile(files[0]))) == 0 {
			t.Errorf("%+v has the files %q", scope, files)
		}
		for _, name := range []string{test.hidden, bucketsName} {
			if _, err := os.Stat(dir + "/" + name); !os.IsNotExist(err) {
				t.Errorf("%+v has %s: %v", scope, name, err)
			}
		}
	}

	refused := []Scope{{Schema: "shops"}, {Table: "orders"}, {Bucket: "x"}, {Table: "staff", Schema: "shop"}}
	for _, scope := range refused {
		opts := Options{Buckets: l.c, Scope: scope, CacheDir: t.TempDir()}
		if m, err := Mount(t.Context(), t.TempDir(), l.c, opts); err == nil {
			t.Errorf("%+v was mounted: %v", scope, m.Unmount())
		}
	}
}
