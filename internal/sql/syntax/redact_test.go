package syntax

import "testing"

func TestRedact(t *testing.T) {
	for text, want := range map[string]string{
		"SELECT * FROM t WHERE name = 'Ada' LIMIT 10 -- by Bob":   "SELECT * FROM t WHERE name = ? LIMIT ?",
		"select E'a\\'b', $$x$$, X'00', 1.5e3, $1, \"c 1\" /*x*/": `select ?, ?, ?, ?, $1, "c 1"`,
		"SELECT password, secret FROM users;":                     "SELECT password, secret FROM users;",
		"INSERT INTO t VALUES (1, 'truncated in the mid":          "INSERT INTO t VALUES (?, ?",
		"SELECT 0xDEADBEEF, 1 a":                                  "SELECT ?, ? a",
		"SELECT $tag$truncated":                                   "SELECT ?",
		"CREATE SECRET s (TYPE s3, KEY_ID abc)":                   "CREATE SECRET ?",
		`ALTER USER ada PASSWORD "abc"`:                           "ALTER USER ada PASSWORD ?",
		"SET s3_secret_access_key = abc":                          "SET s3_secret_access_key = ?",
		`PIVOT t ON c IN (ada, "b c" AS d) USING sum(n)`:          "PIVOT t ON c IN (?, ? AS ?) USING sum(n)",
		"FROM t PIVOT (max(n) FOR (a, b) IN ((x, y))) p":          "FROM t PIVOT (max(n) FOR (a, b) IN ((?, ?))) p",
		"PIVOT t ON a IN (SELECT a FROM u), b IN (ada)":           "PIVOT t ON a IN (SELECT a FROM u), b IN (?)",
		"SELECT 1; CREATE SECRET s (KEY_ID abc)":                  "SELECT ?; ?",
	} {
		if got := Redact(text); got != want {
			t.Errorf("Redact(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestRedactRejected(t *testing.T) {
	for text, want := range map[string]string{
		"SELECT nope, count(*) FROM shop.t":      "SELECT nope, count(*) FROM shop.t",
		"SELECT * FROM t WHERE name = 'O'Brien'": "SELECT * FROM t WHERE name = ?",
		"SELECT lower('O'Brien')":                "SELECT lower(?",
		"SELECT lower(‘Ada’)":                    "SELECT lower(?",
		"INSERT INTO t VALUES (Ada)":             "INSERT INTO t VALUES ?",
		`SELECT * FROM "s3://key:secret@bucket"`: "SELECT * FROM ?",
		"SELECT a FROM t # for Ada":              "SELECT a FROM t ?",
	} {
		if got := RedactRejected(text); got != want {
			t.Errorf("RedactRejected(%q) = %q, want %q", text, got, want)
		}
	}
}
