package lake

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon"
)

func TestFetchTables(t *testing.T) {
	t.Parallel()
	node, err := daemon.Start(t.Context(), daemon.Config{Dir: t.TempDir(), Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	c, err := client.Dial(t.Context(), node.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	const all = "AB a aB abc shop.a"
	for name := range strings.FieldsSeq(all) {
		if _, err := c.SQL(t.Context(), `CREATE TABLE "`+name+`" (id BIGINT)`); err != nil {
			t.Fatal(err)
		}
	}
	for text, want := range map[string]string{
		"SELECT 1":                         "",
		`FROM nosuch, "ä", ""`:             "",
		"FROM public.a, SHOP.a":            "a shop.a",
		"FROM ab":                          "AB aB",
		"WITH a AS (FROM abc) FROM a":      "abc",
		"SELECT pg_round(id, 1) FROM a":    "a",
		"SHOW TABLES":                      all,
		"FROM pg_class":                    all,
		"FROM information_schema.tables t": all,
	} {
		list, err := New(nil, c).fetchTables(t.Context(), wire.Forward(text))
		if got := namesOf(list.Tables); err != nil || !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%s: fetched %q, %v; want %q", text, got, err, want)
		}
	}
}
