package kafka_test

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/service/topic/registry"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// registryClient calls a node's schema registry from loopback.
type registryClient struct {
	t     *testing.T
	node  *testnode.Node
	token string
}

// call returns "error CODE", "id ID" for a schema, or the response.
func (c registryClient) call(request, body string) string {
	method, path, _ := strings.Cut(request, " ")
	r := httptest.NewRequest(method, "/registry"+path, strings.NewReader(body))
	r.RemoteAddr = "127.0.0.1:1"
	if c.token != "" {
		r.SetBasicAuth("", c.token)
	}
	w := httptest.NewRecorder()
	c.node.RegistryHandler().ServeHTTP(w, r)

	var response struct {
		ID   int
		Code int `json:"error_code"`
	}
	_ = json.Unmarshal(w.Body.Bytes(), &response) // other responses are compared as text
	switch {
	case response.Code != 0:
		return fmt.Sprint("error ", response.Code)
	case response.ID != 0:
		return fmt.Sprint("id ", response.ID)
	}
	return strings.TrimSpace(w.Body.String())
}

// want takes triples of a request, its body and its outcome.
func (c registryClient) want(steps ...string) {
	c.t.Helper()
	for i := 0; i < len(steps); i += 3 {
		kit.WantEqual(c.t, steps[i]+" "+steps[i+1], c.call(steps[i], steps[i+1]), steps[i+2])
	}
}

func avroBody(text string) string { return fmt.Sprintf(`{"schema":%q}`, text) }

var (
	intSchema     = avroBody(`"int"`)
	longSchema    = avroBody(`"long"`)
	stringSchema  = avroBody(`"string"`)
	namedSchema   = avroBody(`{"type":"enum","name":"E","symbols":["A"]}`)
	importsSchema = `{"schema":"[\"E\"]","references":[{"name":"E","subject":"lib/e","version":1}]}`
)

func TestRegistryAPI(t *testing.T) {
	t.Parallel()
	r, _ := newBroker(t, "")
	registryClient{t: t, node: r}.want(
		"GET /subjects", "", "[]",
		"POST /subjects/a/versions", intSchema, "id 1",
		"POST /subjects/a/versions", avroBody(`{"type": "int"}`), "id 1",
		"POST /subjects/a/versions", stringSchema, "error 409",
		"POST /subjects/a/versions", avroBody(`"nope"`), "error 42201",
		"POST /subjects/a/versions", longSchema, "id 2",
		"POST /subjects/b/versions", longSchema, "id 2",
		"POST /subjects/b", intSchema, "error 40403",
		"GET /schemas/ids/2/versions", "", `[{"subject":"a","version":2},{"subject":"b","version":1}]`,
		"GET /subjects/a/versions/latest/schema", "", `"long"`,
		"GET /subjects/a/versions/3", "", "error 40402",
		"GET /subjects/a/versions/0", "", "error 42202",
		"GET /config/a", "", "error 40408",
		"PUT /config/a", `{"compatibility":"NONE"}`, `{"compatibility":"NONE"}`,
		"POST /subjects/a/versions", stringSchema, "id 3",
		"PUT /config/a", `{"compatibility":"BACKWARD_TRANSITIVE"}`, `{"compatibility":"BACKWARD_TRANSITIVE"}`,
		"POST /subjects/a/versions", avroBody(`"bytes"`), "error 409",
		"PUT /config", `{"compatibility":"FORWARD"}`, `{"compatibility":"FORWARD"}`,
		"POST /compatibility/subjects/b/versions/latest", intSchema, `{"is_compatible":true,"messages":[]}`,
		"PUT /config", `{"alias":"x"}`, "error 42205",
		"PUT /mode", `{"mode":"IMPORT"}`, "error 42204",
		"PUT /mode/b", `{"mode":"READONLY"}`, `{"mode":"READONLY"}`,
		"POST /subjects/b/versions", intSchema, "error 42205",
		"DELETE /subjects/a/versions/3?permanent=true", "", "error 40407",
		"DELETE /subjects/a/versions/3", "", "3",
		"GET /schemas/ids/3", "", "id 3",
		"DELETE /subjects/a?permanent=true", "", "error 40405",
		"DELETE /subjects/a", "", "[1,2]",
		"GET /subjects/", "", `["b"]`,
		"GET /schemas", "", `[{"subject":"b","version":1,"id":2,"schemaType":"AVRO","schema":"\"long\""}`+"\n]",
		"DELETE /subjects/a?permanent=true", "", "[1,2,3]",
		"GET /schemas/ids/3", "", "error 40403",
		"POST /subjects/c/versions", importsSchema, "error 42201",
		"POST /subjects/lib%2Fe/versions", namedSchema, "id 4",
		"POST /subjects/c/versions", importsSchema, "id 5",
		"GET /subjects/lib%2Fe/versions/1/referencedby", "", "[5]",
		"DELETE /subjects/lib%2Fe", "", "error 42206",
		"GET /associations/resources/-/t", "", "error 404",
	)

	restartBroker(r)
	kit.WantEqual(
		t,
		"system table",
		fmt.Sprint(r.Query("SELECT subject, version, schema_id FROM system.subjects ORDER BY 1")),
		"[b|1|2 c|1|5 lib/e|1|4]",
	)
	kit.WantEqual(t, "reference", kit.Must(registry.Schemas(r.Engine.Catalog.View(), "t")(5)).References[0].Name, "E")
}

func TestRegistryRights(t *testing.T) {
	t.Parallel()
	c, admin := newKafkaCluster(t, 1, `CREATE TABLE t WITH (topic = 'raw');
		CREATE TABLE secret WITH (topic = 'raw'); CREATE SCHEMA s;
		CREATE USER app; CREATE USER ana; GRANT INSERT ON t TO app;
		GRANT SELECT ON t TO ana; GRANT USAGE, CREATE ON SCHEMA s TO app`)
	as := func(user string) registryClient { return registryClient{t, c.Nodes[0], tokenFor(c, admin, user)} }
	const denied = "error 40301"
	as("writer").want(
		"POST /subjects/secret-value/versions", stringSchema, "id 1",
		"POST /subjects/lib%2Fe/versions", namedSchema, "id 2",
		"POST /subjects/t-key/versions", importsSchema, "id 3",
		"POST /subjects/other/versions", longSchema, "id 4",
		"PUT /config", `{"compatibility":"NONE"}`, denied)
	as("app").want(
		"POST /subjects/t-value/versions", intSchema, "id 5",
		"POST /subjects/s.new-value/versions", intSchema, "id 5",
		"POST /subjects/new-value/versions", intSchema, denied,
		"POST /subjects/secret-value/versions", intSchema, denied,
		"POST /subjects/other/versions", intSchema, denied,
		"PUT /config/t-value", `{"compatibility":"NONE"}`, denied,
		"DELETE /subjects/t-value", "", denied)
	as("ana").want(
		"GET /subjects", "", `["lib/e","t-key","t-value"]`,
		"GET /schemas/ids/5/subjects", "", `["t-value"]`,
		"GET /schemas/ids/1", "", "error 40403",
		"GET /subjects/secret-value/versions/1", "", "error 40401",
		"POST /subjects/t-value/versions", longSchema, denied)
	as("reader").want("GET /schemas/ids/4", "", "id 4", "POST /subjects/t-value/versions", longSchema, denied,
		"DELETE /subjects/new-value", "", denied)
	for _, token := range []string{"", "tarn_wrong"} {
		registryClient{t, c.Nodes[0], token}.want("GET /subjects", "", "error 401")
	}
	testnode.WantSQL(t, admin,
		"SELECT count(*) FROM system.audit WHERE user_name = 'app' AND action = 'registry register'", "2")
}

func TestRegistryOnAllNodes(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c, admin := newKafkaCluster(t, 2, "CREATE TABLE t WITH (topic = 'raw')")
		token := tokenFor(c, admin, "writer")
		var wg sync.WaitGroup
		for i := range 8 {
			wg.Go(func() {
				schema := fmt.Sprintf(`{"type":"fixed","name":"F","size":%d}`, i+1)
				id := registryClient{t, c.Nodes[i%2], token}.call(
					fmt.Sprintf("POST /subjects/s%d/versions", i), avroBody(schema),
				)
				registryClient{t, c.Nodes[1-i%2], token}.want(
					"GET /schemas/ids/"+strings.TrimPrefix(id, "id ")+"/schema", "", schema,
				)
			})
		}
		wg.Wait()
	})
}

func TestRegistrySurvives(t *testing.T) {
	t.Parallel()
	r, _ := newBroker(t, "")
	on := func(r *testnode.Node) registryClient { return registryClient{t: t, node: r} }
	fresh := func() *testnode.Node {
		other := testnode.NewManual(t, daemon.Config{})
		other.Start()
		return other
	}
	on(r).want("POST /subjects/t-value/versions", intSchema, "id 1")
	vault := t.TempDir()
	r.BackUpTo(vault)

	second := fresh()
	kit.Must(second.Follow(vault))
	on(second).want("POST /subjects/t-value/versions", intSchema, "id 1", "POST /subjects/t-value/versions", longSchema,
		"error 42205")
	second.Commit(&catalog.Promote{Backup: second.Engine.Catalog.View().Following().Backup})
	on(second).want("POST /subjects/t-value/versions", longSchema, "id 100002")

	other := fresh()
	on(other).want("POST /subjects/x/versions", stringSchema, "id 1")
	_, err := other.Restore(wire.RestoreBackup{Vault: vault})
	other.WantCode(err, fault.Conflict)
	on(other).want("DELETE /subjects/x", "", "[1]", "DELETE /subjects/x?permanent=true", "", "[1]")
	kit.Must(other.Restore(wire.RestoreBackup{Vault: vault}))
	on(other).want("GET /subjects/t-value/versions/1/schema", "", `"int"`, "POST /subjects/t-value/versions",
		longSchema, "id 100002")

	on(r).want("DELETE /subjects/t-value", "", "[1]", "DELETE /subjects/t-value?permanent=true", "", "[1]")
	kit.Must(r.Restore(wire.RestoreBackup{Vault: vault, Table: "t", As: "u"}))
	on(r).want("GET /subjects", "", "[]", "GET /schemas/ids/1", "", "id 1")

	r.Checkpoint()
	r.Crash()
	r.RecoverFromDisks()
	on(r).want("GET /schemas/ids/1", "", "id 1", "POST /subjects/t-value/versions", longSchema, "id 100002")
}

func TestRegistryBoundsParsing(t *testing.T) {
	t.Parallel()
	doubling := func(levels int) string {
		const record = `{"type":"record","name":"r%d","fields":[` +
			`{"name":"a","type":%s,"default":{}},{"name":"b","type":"r%d","default":{}}]}`
		text := `{"type":"record","name":"r0","fields":[]}`
		for i := range levels {
			text = fmt.Sprintf(record, i+1, text, i)
		}
		return avroBody(text)
	}
	unions := `{"type":"record","name":"r","fields":[{"name":"a","type":["null","r"],"default":` +
		strings.Repeat(`{"a":`, 30) + "null" + strings.Repeat("}", 30) + "}]}"
	protobuf := func(text string) string {
		return fmt.Sprintf(`{"schemaType":"PROTOBUF","schema":%q}`, `syntax = "proto3"; `+text)
	}
	const option = `import "google/protobuf/descriptor.proto"; message M { M a = 1; } ` +
		`extend google.protobuf.FileOptions { M o = 5000; } option (o)`

	r, _ := newBroker(t, "")
	c := registryClient{t: t, node: r}
	for name, body := range map[string]string{
		"doubling defaults": doubling(40),
		"nested unions":     avroBody(unions),
		"nested option": protobuf(
			option + " = {" + strings.Repeat("a{", 170_000) + strings.Repeat("}", 170_001) + ";",
		),
		"long option name": protobuf(option + strings.Repeat(".a", 200) + " = {};"),
		"long package": protobuf(
			"package " + strings.Repeat("p", 400) + "; message " + strings.Repeat("M", 700) + " {}",
		),
	} {
		kit.WantEqual(t, name, c.call("POST /subjects/a/versions", body), "error 42201")
	}
	c.want(
		"POST /subjects/a/versions", doubling(5), "id 1",
		"POST /subjects/b/versions", protobuf(option+".a = {a{}}; // "+strings.Repeat("{.", 200)), "id 2",
	)
}
