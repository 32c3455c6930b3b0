package cli

import (
	"regexp"
	"testing"
)

// TestRestoreConfirmation: a hold in a backup is shown, and installed only after it was confirmed.
func TestRestoreConfirmation(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	vault := t.TempDir()
	c.run("query", "CREATE TABLE t (x BIGINT)").matches()
	c.run("hold", "set", "case", "--table", "t").matches()
	c.run("backup", "create", vault, "--new").matches()

	script := newCLI(t)
	refused := script.run("backup", "restore", vault)
	refused.fails(2, `legal hold "case" on table "t"`, "nothing was changed", "--yes")
	script.run("backup", "restore", vault, "--confirm", "other").fails(2, "nothing was changed")
	digest := regexp.MustCompile(`--confirm (\w+)`).FindStringSubmatch(refused.err)[1]
	script.run("backup", "restore", vault, "--confirm", digest).matches("^t: 0 rows", `system.audit_\w+: the audit log`)
	restored := regexp.MustCompile(`--table (\S+)`).FindStringSubmatch(script.run("audit", "verify").out)[1]
	script.run("audit", "verify", "--table", restored).matches("^entries 1 to [0-9]+ are intact")
	script.run("audit", "export", "--table", restored).matches(`"action":"hold set"`)
	script.run("hold", "list").matches("^case,t")
	script.run("backup", "restore", vault).matches("no further tables")
	script.run("backup", "restore", vault, "--exclude", "typo").fails(4, "no table or view")
	script.run("query", "INSERT INTO t VALUES (1)").matches()
	script.run("backup", "restore", vault).fails(5, "already exists", "--as")

	person := newCLI(t)
	person.tty = true
	person.in = "no\n"
	person.run("backup", "follow", vault).fails(2, "Type yes", "nothing was changed")
	person.in = "yes\n"
	person.run("backup", "follow", vault).matches("1 table changed")
	person.run("status").matches("read-only standby of vault")

	c.run("hold", "set", "later", "--table", "t").matches()
	c.run("backup", "create", vault).matches()
	person.tty = false
	person.run("backup", "promote").fails(2, `legal hold "later"`)
	person.run("backup", "promote", "--yes").matches("writable")
	person.run("hold", "list").matches("^case,t", "^later,t")
}
