package cli

import (
	"slices"
	"strings"
	"testing"
)

func TestAuditExportAndVerify(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.run("sql", "-c", "CREATE TABLE a (n BIGINT); INSERT INTO a VALUES (4711); CREATE TABLE b (n BIGINT); DROP TABLE b").matches()
	c.run("audit", "list", "--output", "csv").matches("table append,a", "table drop,b")
	verified := c.run("audit", "verify")
	verified.matches(`entries 1 to \d+ are intact`)
	_, anchor, _ := strings.Cut(strings.TrimSpace(verified.out), "anchor ")

	export := c.run("audit", "export")
	export.matches(`"query":"INSERT INTO a VALUES \(\?\)"`)
	lines := strings.SplitAfter(export.out, "\n")
	c.run("audit", "export", "--after", "2").ok(strings.Join(lines[2:], ""))
	c.write("all.jsonl", export.out)
	c.run("audit", "verify", "@all.jsonl", "--anchor", anchor).ok(verified.out)

	for want, text := range map[string]string{
		"was edited":         strings.Replace(export.out, "table drop", "table alter", 1),
		"entry 2 is missing": strings.Join(slices.Delete(slices.Clone(lines), 1, 2), ""),
		"hash of the anchor": strings.Join(lines[:len(lines)-2], ""),
	} {
		c.write("forged.jsonl", text)
		c.run("audit", "verify", "@forged.jsonl", "--anchor", anchor).fails(11, want)
	}
	c.write("bad.jsonl", "{")
	c.run("audit", "verify", "@bad.jsonl").fails(7, "line 1")
	c.run("audit", "verify", "--anchor", "12").fails(2, "NUMBER:HASH")
}
