package postgres

import (
	"fmt"
	"strings"
	"testing"
)

// binaryRow has the bigint 7 and an empty string.
const binaryRow = "\x00\x02\x00\x00\x00\x08\x00\x00\x00\x00\x00\x00\x00\x07\x00\x00\x00\x00"

// TestCopyIn loads rows with COPY … FROM STDIN. A value that does not fit adds nothing.
func TestCopyIn(t *testing.T) {
	c := startLake(t, nil).dial(t, "default_query_exec_mode=exec")
	_, err := c.Exec(t.Context(),
		"CREATE TABLE t (id BIGINT NOT NULL, name VARCHAR, paid BOOLEAN, price DECIMAL(10,2), at TIMESTAMP, data BLOB)")
	if err != nil {
		t.Fatal(err)
	}

	for _, test := range []struct{ copy, data, want string }{
		{
			"COPY t FROM STDIN",
			"1\ta\\tb\\\\\\x41\\101\\N\tt\t1.50\t2024-05-06 07:08:09.5\t\\\\x00ff\n2\t\\N\t\\N\t\\N\t\\N\t\\N\n\\.\n",
			"1|a\tb\\AAN|true|1.50|2024-05-06T07:08:09.5Z|[0 255];2|<nil>|<nil>|<nil>|<nil>|<nil>",
		},
		{
			"COPY public.t (name, id) FROM STDIN WITH (FORMAT csv, HEADER)",
			"what,ever\r\n\"a \"\"b\"\"\nc\",3\r\n\"\",4\r\n,5",
			"3|a \"b\"\nc|<nil>|<nil>|<nil>|<nil>;4||<nil>|<nil>|<nil>|<nil>;5|<nil>|<nil>|<nil>|<nil>|<nil>",
		},
		{
			"COPY t (id, \"name\") FROM STDIN (DELIMITER '|', NULL 'none')", "6|none\n7|a\\|b\n8|\n",
			"6|<nil>|<nil>|<nil>|<nil>|<nil>;7|a|b|<nil>|<nil>|<nil>|<nil>;8||<nil>|<nil>|<nil>|<nil>",
		},
		{
			"COPY t (name, id) FROM STDIN CSV", "\"\\.\",1\n a \"b,\"c ,2\n\\.\n",
			`1|\.|<nil>|<nil>|<nil>|<nil>;2| a b,c |<nil>|<nil>|<nil>|<nil>`,
		},
		{"COPY t (id, paid, price, data) FROM STDIN", " 1 \tyes\t15e-1\ta\\\\000\n", "1|<nil>|true|1.50|<nil>|[97 0]"},
		{
			`COPY t (id, name, price) FROM STDIN (FORMAT csv, HEADER match, QUOTE '~', ESCAPE '\', ` +
				`FORCE_NOT_NULL (name), FORCE_NULL (price), ENCODING 'utf-8')`,
			"id,name,price\n1,,~~\n2,~\\~\"~,\n", `1||<nil>|<nil>|<nil>|<nil>;2|~"|<nil>|<nil>|<nil>|<nil>`,
		},
		{
			"COPY t (id, name) FROM STDIN WITH DELIMITER AS ';' NULL AS 'csv' CSV FORCE NULL id, name", "1;\"csv\"\n",
			"1|<nil>|<nil>|<nil>|<nil>|<nil>",
		},
		{
			"COPY t (id, name) FROM STDIN BINARY",
			binarySignature + "\x00\x00\x00\x00\x00\x00\x00\x01x" + binaryRow + "\xff\xff",
			"7||<nil>|<nil>|<nil>|<nil>",
		},
		{"COPY t (id) FROM STDIN CSV", "", ""},
	} {
		if _, err := c.Exec(t.Context(), "DROP TABLE t"); err != nil {
			t.Fatal(err)
		}
		_, err := c.Exec(t.Context(), "CREATE TABLE t (id BIGINT NOT NULL, name VARCHAR, paid BOOLEAN, "+
			"price DECIMAL(10,2), at TIMESTAMP, data BLOB)")
		if err != nil {
			t.Fatal(err)
		}
		tag, err := c.PgConn().CopyFrom(t.Context(), strings.NewReader(test.data), test.copy)
		if err != nil {
			t.Errorf("%s: %v", test.copy, err)
			continue
		}
		got, err := ask(t, c, "SELECT * FROM t ORDER BY id")
		if got != test.want || err != nil ||
			tag.RowsAffected() != int64(strings.Count(test.want, ";")+min(1, len(test.want))) {
			t.Errorf("%s, %s:\n got %q, %v\nwant %q", test.copy, tag, got, err, test.want)
		}
	}

	for _, test := range []struct{ copy, data, code, want string }{
		{"COPY t (id, price) FROM STDIN", "1\t2\n2\t1e30\n", "22003", `row 2, column "price"`},
		{"COPY t (id, price) FROM STDIN CSV HEADER", "a,b\n1,2\n2\n", "22P04", "row 3 has 1 value; expected 2"},
		{"COPY t (id) FROM STDIN CSV", "1\n\n", "23502", "not-null"},
		{"COPY t (name) FROM STDIN CSV", "a\n", "23502", "not-null"},
		{"COPY t (id, nosuch) FROM STDIN", "", "42703", "nosuch"},
		{"COPY t AS OF VERSION 1 FROM STDIN", "", "0A000", "old version"},
		{"COPY nosuch FROM STDIN", "", "42P01", "nosuch"},
		{"COPY t FROM STDIN BINARY", "1,2,3,4,5,6,7,8,9,0", "22P04", "signature"},
		{
			"COPY t (id, name) FROM STDIN BINARY", binarySignature + "\x00\x00\x00\x00\x00\x00\x00\x00" + binaryRow[:9],
			"22P04", "end of data",
		},
		{"COPY t (id) FROM STDIN CSV", "\"1\n", "22P04", "end of data"},
		{"COPY t (id) FROM STDIN", "9223372036854775808\n", "22003", "out of range"},
		{"COPY t (id, id) FROM STDIN", "", "42701", "more than once"},
		{"COPY t (id, name) FROM STDIN (FORMAT csv, HEADER match)", "name,id\n", "22P04", "header"},
		{"COPY t (id) FROM STDIN WHERE id > 5", "1\n", "0A000", "WHERE"},
		{"COPY t (id) FROM STDIN (FORMAT csv) WHERE id > 5", "1\n", "0A000", "WHERE"},
		{"COPY t (id) FROM STDIN (ENCODING 'latin1')", "1\n", "0A000", "ENCODING"},
		{"COPY t (id) FROM STDIN (ON_ERROR ignore)", "1\n", "0A000", "ON_ERROR"},
		{"COPY t (id) FROM STDIN (FORCE_NULL (id))", "1\n", "0A000", "FORCE_NULL"},
		{"COPY t (id) FROM STDIN (FORMAT parquet)", "1\n", "22023", "parquet"},
		{"COPY t FROM '/etc/passwd'", "", "0A000", "STDIN"},
	} {
		_, err := c.PgConn().CopyFrom(t.Context(), strings.NewReader(test.data), test.copy)
		if codeOf(err) != test.code || !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%s: got %v; want %s, %q", test.copy, err, test.code, test.want)
		}
	}

	var many strings.Builder
	for i := range 100_000 {
		fmt.Fprintf(&many, "%d,name %d\n", i, i)
	}
	_, err = c.PgConn().CopyFrom(t.Context(), strings.NewReader(many.String()+"x,y\n"),
		"COPY t (id, name) FROM STDIN CSV")
	if !strings.Contains(fmt.Sprint(err), "row 100001") {
		t.Errorf("a bad row at the end: %v", err)
	}
	tag, err := c.PgConn().CopyFrom(t.Context(), strings.NewReader(many.String()), "COPY t (id, name) FROM STDIN CSV")
	if err != nil || tag.String() != "COPY 100000" {
		t.Errorf("%s, %v; want all rows", tag, err)
	}
	if got, err := ask(t, c, "SELECT count(*), count(DISTINCT name) FROM t"); got != "100000|100000" || err != nil {
		t.Errorf("got %s, %v; want only the rows of the last COPY", got, err)
	}
}

func TestCopyInDefaultsAndChecks(t *testing.T) {
	c := startLake(t, nil).dial(t, "default_query_exec_mode=exec")
	_, err := c.Exec(t.Context(), "CREATE TABLE t (n INT CHECK (n > 0), state VARCHAR NOT NULL DEFAULT 'new')")
	if err != nil {
		t.Fatal(err)
	}
	for data, code := range map[string]string{"1\n": "", "2\n-1\n": "23514"} {
		_, err := c.PgConn().CopyFrom(t.Context(), strings.NewReader(data), "COPY t (n) FROM STDIN")
		if (err == nil) != (code == "") || (err != nil && codeOf(err) != code) {
			t.Errorf("%q: got %v; want %q", data, err, code)
		}
	}
	if got, err := ask(t, c, "SELECT * FROM t"); got != "1|new" || err != nil {
		t.Errorf("got %s, %v; want one row with the default", got, err)
	}
}

func TestCopyInNameInAnotherCase(t *testing.T) {
	c := startLake(t, nil).dial(t, "default_query_exec_mode=exec")
	for _, statement := range []string{`CREATE TABLE "Sales" (n INT)`, `CREATE VIEW "Sold" AS SELECT n FROM sales`} {
		if _, err := c.Exec(t.Context(), statement); err != nil {
			t.Fatal(err)
		}
	}
	for name, code := range map[string]string{"sales": "", `"SALES"`: "", "sold": "0A000"} {
		_, err := c.PgConn().CopyFrom(t.Context(), strings.NewReader("1\n"), "COPY "+name+" FROM STDIN")
		if (err == nil) != (code == "") || (err != nil && codeOf(err) != code) {
			t.Errorf("%s: got %v; want %q", name, err, code)
		}
	}
	if got, err := ask(t, c, "SELECT count(*) FROM sales"); got != "2" || err != nil {
		t.Errorf("got %s, %v; want 2 rows", got, err)
	}
}
