package duck

import "testing"

func TestRoundsDecimals(t *testing.T) {
	c := open(t, Options{MemoryBytes: 64 << 20})
	const from = " FROM (SELECT range::DECIMAL(38,1) AS wide, range::DECIMAL(9,3) AS fine FROM range(3))"
	for name, value := range map[string]string{
		"implicit": "coalesce(wide, fine)",
		"explicit": "coalesce(wide, fine::DECIMAL(38,1))",
	} {
		if err := c.AddView(name, nil, "SELECT "+value+from); err != nil {
			t.Fatal(err)
		}
	}

	for text, want := range map[string]bool{
		"SELECT wide" + from +
			" UNION ALL SELECT 0.25": true,
		"SELECT wide" + from + " EXCEPT SELECT fine::DECIMAL(8,2)" +
			from: true,
		"SELECT coalesce(wide, fine)" +
			from: true,
		"SELECT coalesce(wide, fine::DECIMAL(8,2))" +
			from: true,
		"SELECT greatest(sum(wide), min(fine))" +
			from: true,
		"SELECT CASE WHEN fine > 1 THEN wide ELSE fine * 2 END" +
			from: true,
		"SELECT [wide, fine]" +
			from: true,
		"SELECT lag(wide, 1, fine) OVER ()" +
			from: true,
		"SELECT coalesce(wide, fine::DECIMAL(9,3))" +
			from: true,
		"SELECT coalesce(wide, CAST(fine AS DEC(8,2)))" + from +
			" GROUP BY wide, CAST(fine AS DEC(8,2))": true,
		"SELECT coalesce(wide, 0.1::FLOAT::DECIMAL(20,12))" +
			from: true,
		"SELECT fine::DECIMAL(9), (fine * fine)::numeric, [fine]::DECIMAL(9,1)[]" +
			from: false,
		"SELECT CAST(CAST(fine AS DECIMAL(9,2)) AS DECIMAL(9,1)), {a: fine, b: " +
			"fine}::STRUCT(a DECIMAL(9,1), b DECIMAL(9,2))" + from: false,
		"FROM implicit":                                     true,
		"FROM explicit":                                     false,
		"SELECT wide IN (SELECT 0.25)" + from:               true,
		"SELECT (wide, 1) = (fine, 1)" + from:               true,
		"SELECT [wide]" + from + " UNION ALL SELECT [0.25]": true,
		"SELECT fine = '0.1255'" + from:                     true,
		"SELECT fine = '0.1250', coalesce(wide, NULL::DECIMAL(9,3)), coalesce(wide, 0::DECIMAL(9,3)), [wide, 1]" +
			from: false,
		"VALUES (1::DECIMAL(38,0)), (0.5)":                                     true,
		"SELECT coalesce(wide, 0.500), coalesce(wide, 1), wide + fine" + from:  false,
		"SELECT wide" + from + " WHERE wide > fine OR wide IN (fine, 0.25)":    false,
		"SELECT fine::DECIMAL(38,1), CAST(1.25 AS DECIMAL(38,1))" + from:       false,
		"SELECT min(fine)::DECIMAL(38,1)" + from + " UNION SELECT wide" + from: false,
	} {
		if got := c.RoundsDecimals(text); got != want {
			t.Errorf("%s: %v; want %v", text, got, want)
		}
	}
}
