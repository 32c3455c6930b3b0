package node_test

import (
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

func TestObjectsOfOtherUsersAreHidden(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 1)
		admin := c.Dial(0)
		testnode.RunScript(t, admin, `CREATE USER ana; CREATE SCHEMA own AUTHORIZATION ana;
			CREATE TABLE hidden (x INT); CREATE POLICY p ON hidden TO ana USING (true);
			CREATE TASK own.theirs SCHEDULE '@yearly' AS DELETE FROM hidden`)
		testnode.Call(t, admin, wire.ActionSetRemote, wire.Remote{
			Name:     "old",
			Endpoint: "https://example.com",
			KeyID:    "id",
			Secret:   "key",
		})
		ana := c.DialAs(0, "laptop", "ana")
		testnode.RunScript(t, ana,
			"CREATE TABLE own.t (x INT); CREATE TASK own.a SCHEDULE '@yearly' AS DELETE FROM own.t")

		const all = "SELECT kind, name, owner FROM system.objects ORDER BY 1, 2"
		testnode.WantSQL(t, ana, all, "schema|own|ana;table|own.t|ana;task|own.a|ana")
		testnode.WantSQL(t, admin, "SELECT name FROM system.objects WHERE depends_on = 'role ana' ORDER BY 1",
			"laptop;p")
		testnode.WantSQL(t, admin, "SELECT dump_warning FROM system.objects WHERE has_secret AND in_backup",
			`a dump omits remote "old"`)

		testnode.WantRefusal(t, ana, "DROP SCHEMA own CASCADE", "objects of other owners")
		testnode.RunScript(t, admin, "DROP TASK own.theirs; CREATE TASK later AFTER own.a AS DELETE FROM hidden")
		testnode.WantRefusal(t, ana, "DROP SCHEMA own CASCADE", "a task of another user")
		testnode.RunScript(t, admin, "DROP TASK later")
		testnode.RunScript(t, ana, "DROP SCHEMA own CASCADE")
		testnode.WantSQL(t, ana, all, "")
	})
}
