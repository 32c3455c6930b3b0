package duck

import "testing"

func TestHasToken(t *testing.T) {
	c := open(t, Options{MemoryBytes: 64 << 20})
	wantAnswers(t, func() *Conn { return c }, map[string]string{
		"SELECT has_token(s, 'ÄRGER') " +
			"FROM unnest(['ärger', 'a long text: kein-Ärger!', 'Ärgernis', '', NULL]) t(s)": "" +
			"true\ntrue\nfalse\nfalse\n(null)",
		"SELECT has_token('re-order 2nd', w) FROM unnest(['RE', 'x', NULL, '2nd']) t(w)": "true\nfalse\n(null)\ntrue",
		"SELECT count(*) FROM range(10000) t(n) WHERE has_token('x ' || n % 10, '7')":    "1000",
		"SELECT has_token('a', NULL)":                          "(null)",
		"SELECT has_token('a', 'two words') WHERE false":       "!one word, but 'two words' has 2",
		"SELECT has_token('a', w) FROM unnest(['a', '']) t(w)": "!one word, but '' has 0",
	})
}
