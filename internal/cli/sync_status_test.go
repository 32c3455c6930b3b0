package cli

import "testing"

func TestSyncStatusAndDetach(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.run("sync", "status").matches(`\Atable_name,state,lag_seconds,.*,error\n\z`)
	c.run("sql", "-c", "CREATE SCHEMA shop; CREATE TABLE shop._tarn_sync (x BIGINT); CREATE TABLE shop.orders (x BIGINT); CREATE TABLE shop.plain (x BIGINT)").matches()
	c.run("position", "move", "shop.orders", "tarn-sync", "--to", "shop").matches()
	c.run("position", "move", "shop._tarn_sync", "table 1", "--to", `{"name":"shop.orders","source":"public.orders","state":"following"}`).matches()
	c.run("sync", "status", "other").fails(4, `schema "other" has no replicated tables`)

	c.run("sync", "detach", "shop.orders", "shop.plain").fails(2, `table "shop.plain" is not a replica`)
	c.run("sync", "status", "shop").matches(`^shop.orders,following,.*,public.orders,`)
	c.run("query", "INSERT INTO shop.orders VALUES (1)").fails(3, "is a replica", "tarn sync detach shop.orders")

	c.run("sync", "detach", "shop.orders").ok("detached shop.orders")
	c.run("sync", "status").matches(`^shop.orders,detached,`)
	c.run("query", "INSERT INTO shop.orders VALUES (1)").matches()
}
