package e2e

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
)

// accessSetup has the objects for accessRules. The text "secret" is hidden from all three users.
const accessSetup = `CREATE USER ana; CREATE USER lea IN ROLE reader; CREATE USER wes IN ROLE writer;
	GRANT CREATE ON SCHEMA public TO ana, lea; GRANT USAGE ON SCHEMA exports TO ana, lea;
	GRANT ALL ON exports.objects TO ana, lea; CREATE MASK hide ON TAG pii USING 'masked';

	CREATE TABLE ungranted (id INT, s TEXT); INSERT INTO ungranted VALUES (1, 'open'), (2, 'secret');
	CREATE TABLE narrow CLONE ungranted; GRANT SELECT (id) ON narrow TO ana;
	CREATE TABLE filtered CLONE ungranted; CREATE POLICY first ON filtered USING (id = 1);
	CREATE TABLE tagged CLONE ungranted; GRANT ALL ON filtered, tagged TO ana;

	CREATE MATERIALIZED VIEW closed AS SELECT s FROM filtered;
	CREATE VIEW closed_view WITH (security_invoker = false) AS SELECT s FROM filtered;
	CREATE MATERIALIZED VIEW granted AS SELECT lower(s) AS s FROM tagged;
	CREATE VIEW granted_view WITH (security_invoker = false) AS SELECT s FROM granted;
	GRANT SELECT ON granted, granted_view TO reader; ALTER TABLE tagged ALTER s SET TAG pii;

	CREATE VIEW foreign_view AS SELECT s FROM filtered; GRANT SELECT ON foreign_view TO ana;
	ALTER VIEW foreign_view OWNER TO lea;

	CREATE VIEW staging AS SELECT * FROM ungranted; CREATE VIEW mart AS SELECT * FROM staging WHERE id = 1;
	CREATE VIEW of_filtered AS SELECT s FROM filtered;
	CREATE VIEW failing AS SELECT s::INT AS n FROM staging WHERE id = 2;
	CREATE TABLE raw CLONE ungranted; ALTER TABLE raw ALTER s SET TAG pii; CREATE VIEW of_raw AS SELECT s FROM raw;
	CREATE VIEW lent AS SELECT s FROM ungranted; ALTER VIEW lent OWNER TO lea;
	GRANT SELECT ON mart, of_filtered, failing, of_raw, lent TO ana;

	CREATE TABLE aged (s TEXT, dropped TEXT) WITH (retain_versions = 100); INSERT INTO aged VALUES ('secret', 'secret');
	ALTER TABLE aged DROP COLUMN dropped; ALTER TABLE aged ADD COLUMN hidden BOOLEAN;
	CREATE POLICY shown ON aged USING (hidden IS NOT TRUE); ALTER TABLE aged ALTER s SET TAG pii;
	DELETE FROM aged; GRANT SELECT ON aged TO ana;
	SELECT count(*) FROM system.audit`

// accessRule is a statement whose outcome must not depend on the way in which it runs. A query returns one text, as v.
type accessRule struct {
	user, statement string
	value           string
	refusal         string // a pattern for the error; "": the statement succeeds
	storedRefusal   string // replaces refusal if the statement is stored, and runs as its owner
}

var accessRules = map[string]accessRule{
	"table privilege":  {user: "ana", statement: "SELECT max(s) AS v FROM ungranted", refusal: "does not exist"},
	"column privilege": {user: "ana", statement: "SELECT max(s) AS v FROM narrow", refusal: "permission denied"},
	"policy":           {user: "ana", statement: "SELECT max(s) AS v FROM filtered", value: "open"},
	"policy of writer": {user: "wes", statement: "SELECT max(s) AS v FROM filtered", value: "open"},
	"mask":             {user: "ana", statement: "SELECT max(s) AS v FROM tagged", value: "masked"},

	"materialized view": {user: "wes", statement: "SELECT max(s) AS v FROM closed", refusal: "explicit grant"},
	"owner's view":      {user: "lea", statement: "SELECT max(s) AS v FROM closed_view", refusal: "explicit grant"},
	"inherited mask":    {user: "lea", statement: "SELECT max(s) AS v FROM granted", value: "masked"},
	"mask over layers":  {user: "lea", statement: "SELECT max(s) AS v FROM granted_view", value: "masked"},
	"view of another owner": {
		user:          "ana",
		statement:     "SELECT max(s) AS v FROM foreign_view",
		value:         "open",
		storedRefusal: "could replace it",
	},

	"grant on a view": {user: "ana", statement: "SELECT max(s) AS v FROM mart", value: "open"},
	"security barrier": {
		user:      "ana",
		statement: "SELECT max(s) AS v FROM mart WHERE CAST(replace(s, 'open', '1') AS INT) = 1",
		value:     "open",
	},
	"error below a barrier": {user: "ana", statement: "SELECT max(n)::TEXT AS v FROM failing", refusal: "has failed"},
	"mask above a barrier":  {user: "ana", statement: "SELECT max(s) AS v FROM of_raw WHERE s < 'n'", value: "masked"},
	"policy through a view": {user: "lea", statement: "SELECT max(s) AS v FROM of_filtered", value: "open"},
	"owner cannot grant":    {user: "ana", statement: "SELECT max(s) AS v FROM lent", refusal: "not entitled"},

	"dropped column": {
		user:      "ana",
		statement: "SELECT max(dropped) AS v FROM aged AS OF VERSION 2",
		refusal:   "a column was dropped",
	},
	"later policy column": {
		user:      "ana",
		statement: "SELECT max(s) AS v FROM aged AS OF VERSION 3",
		refusal:   "a policy reads a column",
	},
	"later mask": {user: "ana", statement: "SELECT max(s) AS v FROM aged AS OF VERSION 4", value: "masked"},
	"audit log":  {user: "lea", statement: "SELECT max(action) AS v FROM system.audit", refusal: "permission denied"},

	"write privilege": {user: "ana", statement: "INSERT INTO narrow VALUES (3, 'a')", refusal: "permission denied"},
	"policy check":    {user: "ana", statement: "INSERT INTO filtered VALUES (3, 'a')", refusal: "polic"},
	"ownership":       {user: "ana", statement: "DROP TABLE tagged", refusal: "must be the owner"},
	"system table":    {user: "wes", statement: "DELETE FROM system.audit", refusal: "reserved"},
}

// TestAccessMatrix checks each access rule in each way to run SQL. Each way also reads its own tagged column, which
// must leave an entry in the audit log.
func TestAccessMatrix(t *testing.T) {
	t.Parallel()
	ways := slices.Sorted(maps.Keys(sqlWays))
	script := strings.Split(accessSetup, ";")
	script = append(script, "CREATE TABLE audited AS SELECT 'open' AS "+strings.Join(ways, ", 'open' AS "))
	for _, way := range ways {
		script = append(script, "ALTER TABLE audited ALTER "+way+" SET TAG internal")
	}

	n, nobody := startAllPorts(t, "--merge", "off")
	kit.Must(0, rpc.Do(t.Context(), n.Dial(), wire.ActionCreateBucket, wire.AlterBucket{Name: "exports"}))
	admin := connectTo(t, nobody.named(n, "boss", "admin").postgresURL(), script...)
	users := map[string]*sqlUser{}
	for _, name := range []string{"ana", "lea", "wes"} {
		users[name] = newSQLUser(t, nobody.named(n, "token-"+name, name))
	}

	for _, name := range ways {
		t.Run(name, func(t *testing.T) {
			rules := maps.Clone(accessRules)
			rules["audit"] = accessRule{
				user:      "lea",
				statement: "SELECT max(" + name + ") AS v FROM audited",
				value:     "open",
			}
			for _, rule := range slices.Sorted(maps.Keys(rules)) {
				if err := rules[rule].check(sqlWays[name], users); err != nil {
					t.Errorf("%s: %v", rule, err)
				}
			}
		})
	}

	const reads = `SELECT DISTINCT column_names FROM system.audit
		WHERE action = 'read' AND object_name = 'audited' AND user_name = 'lea'`
	audited := strings.Split(textAnswer(t, admin, reads), "\n")
	for _, way := range ways {
		if !slices.Contains(audited, way) {
			t.Errorf("%s: the audit log has no read; it has %q", way, audited)
		}
	}
}

func (r accessRule) check(way sqlWay, users map[string]*sqlUser) error {
	if !way.runsWrites && !strings.HasPrefix(r.statement, "SELECT") {
		return nil
	}
	if way.isStored && r.storedRefusal != "" {
		r.refusal = r.storedRefusal
	}
	if way.hiddenError != "" && r.refusal != "" {
		r.refusal += "|" + way.hiddenError
	}

	value, err := way.run(users[r.user], r.statement)
	switch {
	case strings.Contains(fmt.Sprint(value, err), "secret"):
		return fmt.Errorf("a hidden value is revealed: %q, %v", value, err)
	case r.refusal == "" && (err != nil || value != r.value):
		return fmt.Errorf("got %q, %v; want %q", value, err, r.value)
	case r.refusal != "" && (err == nil || !regexp.MustCompile(r.refusal).MatchString(err.Error())):
		return fmt.Errorf("got %q, %v; want an error with %q", value, err, r.refusal)
	}
	return nil
}

// runsSQL matches the calls with which a server parses a statement, passes it on, or takes on a user's identity.
var runsSQL = regexp.MustCompile(`(?m)^[^/\n]*(` + strings.Join([]string{
	`sql\.Parse(Statement)?\(`, `parsed\.Prepare\(`, `\.PrepareCached\(`, `\.DoGet\(`, `\.(SQL|Execute)\(`,
	`transport\.Forward\(`, `[eE]xecutor\.(Run|Describe|Ticket)\(`, `\b[aA]s(Job|Owner|Webhook)\(`,
}, "|") + ")")

// TestAllWaysAreDeclared fails when a server runs SQL in a file that no way of the matrix names.
func TestAllWaysAreDeclared(t *testing.T) {
	declared := slices.Collect(maps.Keys(otherSQLFiles))
	for _, way := range sqlWays {
		declared = append(declared, strings.Fields(way.files)...)
	}

	repository := os.DirFS("../..")
	for _, path := range declared {
		if _, err := fs.Stat(repository, path); err != nil {
			t.Error(err)
		}
	}
	check := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := fs.ReadFile(repository, path)
		if call := runsSQL.Find(text); call != nil && !slices.Contains(declared, path) {
			t.Errorf("%s runs SQL (%s); add it to sqlWays, or with a reason to otherSQLFiles", path, call)
		}
		return err
	}
	for _, dir := range []string{"daemon", "cmd/tarn-sqld"} {
		if err := fs.WalkDir(repository, dir, check); err != nil {
			t.Fatal(err)
		}
	}
}
