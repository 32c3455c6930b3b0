package e2e

import (
	"testing"

	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/test/kit"
)

// prices has the decimal type that Prisma declares.
const prices = `CREATE TABLE t (id int PRIMARY KEY, price numeric(65,30));
	INSERT INTO t VALUES (1, 9.5), (2, 100), (3, 12345678901234567890)`

func TestPostgresWideDecimal(t *testing.T) {
	kit.Long(t)
	p, _ := postgresPair(t, prices)
	testWideDecimal(p, "public.t")
}

func TestMySQLWideDecimal(t *testing.T) {
	kit.Long(t)
	p, _ := mysqlPair(t, prices)
	testWideDecimal(p, "shop.t")
}

func testWideDecimal(p *pair, source string) {
	p.follow()
	p.await("SELECT min(price), sum(price) FROM shop.t", "9.5,12345678901234567999.5")
	p.awaitFollowed("INSERT INTO t VALUES (4, -0.125)", "t")
	p.awaitFollowed("ALTER TABLE t RENAME COLUMN price TO cost; INSERT INTO t VALUES (5, 20)", "t")
	p.awaitFollowed("ALTER TABLE t ADD tax numeric(65,30) DEFAULT 0.25; DELETE FROM t WHERE id = 3", "t")
	p.await("SELECT cost, tax FROM shop.t ORDER BY cost", "-0.125,0.25 9.500,0.25 20.000,0.25 100.000,0.25")
	p.cli.Tarn(p.args("verify")...)

	p.exec("INSERT INTO t VALUES (6, 1234567890.000000000000000000000000000001, 0)")
	p.awaitState("t", objdef.SyncStopped, "--text-columns "+source+".cost")
}
